gatehouse_test(test_common_net
  SOURCES address_test.cc http_proxy_test.cc listener_test.cc sniff_test.cc tls_stream_test.cc
  DEPS common_net tls_test_certificates)

gatehouse_fuzz(fuzz_net_address SOURCES address_fuzz.cc DEPS common_net
  CORPUS ${CMAKE_CURRENT_SOURCE_DIR}/corpus)
gatehouse_fuzz(fuzz_http_proxy SOURCES http_proxy_fuzz.cc DEPS common_net
  CORPUS ${CMAKE_CURRENT_SOURCE_DIR}/corpus)
