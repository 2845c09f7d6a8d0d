gatehouse_test(test_proxy_templates SOURCES prefix_set_test.cc render_test.cc rendered_file_test.cc
  DEPS common_httpio proto_etcd proxy_services proxy_templates)
