gatehouse_test(test_proxy_catalog SOURCES port_probes_test.cc prefix_set_test.cc
  DEPS common_httpio proto_etcd proxy_catalog proxy_services)
