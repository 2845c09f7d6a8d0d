gatehouse_test(test_proxy_templates SOURCES agreement_test.cc input_feed_test.cc render_test.cc rendered_file_test.cc
  DEPS common_httpio proto_etcd proxy_dns proxy_templates)
