gatehouse_test(test_proxy_key_space
  SOURCES confined_test.cc key_space_test.cc rewrite_test.cc streamed_test.cc
  DEPS proxy_key_space proxy_api common_codec common_env proto_etcd)
