gatehouse_fuzz(fuzz_proxy_key_space
  SOURCES rewrite_fuzz.cc
  DEPS proxy_key_space proxy_advertise proxy_api proto_etcd
  CORPUS ${CMAKE_CURRENT_SOURCE_DIR}/corpus)
