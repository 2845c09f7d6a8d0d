gatehouse_test(rpc_parts_test
  SOURCES framing_test.cc gzip_test.cc large_response_test.cc wire_test.cc
  DEPS common_rpc common_codec)
gatehouse_test(rpc_server_test
  SOURCES server_test.cc
  DEPS common_rpc common_codec common_env)
gatehouse_test(rpc_call_test
  SOURCES call_test.cc subchannel_test.cc transfer_test.cc
  DEPS common_rpc common_httpio common_net common_env
  # Some cases send megabytes byte by byte, and this check would more than double their time.
  PROPERTIES ENVIRONMENT ASAN_OPTIONS=detect_stack_use_after_return=0)
gatehouse_test(rpc_local_test
  SOURCES local_target_test.cc
  DEPS common_rpc common_httpio common_net common_env)
gatehouse_test(rpc_stock_test
  SOURCES stock_client_test.cc stock_server_test.cc
  DEPS common_rpc common_rpc_services common_httpio common_net common_loop proto_etcd_grpc)

# Not a test: prints what a call costs. Build it in the release preset.
add_executable(call_bench call_bench.cc)
target_include_directories(call_bench PRIVATE ${CMAKE_SOURCE_DIR})
target_link_libraries(call_bench PRIVATE common_rpc common_httpio common_sim gatehouse_warnings)
gatehouse_test(rpc_services_test
  SOURCES services_test.cc
  DEPS common_rpc common_rpc_services common_httpio common_net common_env proto_etcd)
gatehouse_test(rpc_threads_test
  SOURCES threads_test.cc
  DEPS common_rpc common_rpc_services common_httpio common_net common_loop proto_etcd)
