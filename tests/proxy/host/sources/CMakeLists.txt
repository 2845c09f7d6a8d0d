gatehouse_test(test_proxy_sources SOURCES port_probes_test.cc prefix_set_test.cc
  DEPS common_httpio proto_etcd proxy_sources proxy_api)
