gatehouse_test(test_common_httpio_server
  SOURCES server_connection_test.cc server_memory_test.cc server_test.cc server_tls_test.cc slow_clients_test.cc
  DEPS common_httpio tls_test_certificates PkgConfig::nghttp2)
gatehouse_test(test_common_httpio_client
  SOURCES client_connection_test.cc
  DEPS common_httpio common_net common_env)

# Not a test: the server side under h2load. Build it in the release preset.
add_executable(http_echo echo_server.cc)
target_link_libraries(http_echo PRIVATE common_httpio gatehouse_warnings)

gatehouse_fuzz(fuzz_server_connection SOURCES server_connection_fuzz.cc DEPS common_httpio
  CORPUS ${CMAKE_CURRENT_SOURCE_DIR}/corpus)
