gatehouse_test(test_common_http
  SOURCES frames.cc body_queue_test.cc headers_test.cc http1_server_test.cc http1_refusal_test.cc http1_client_test.cc
    http2_exchange_test.cc http2_connection_test.cc http2_protocol_test.cc http2_flow_test.cc http2_flood_test.cc
    http2_fairness_test.cc http2_distance_test.cc http1_upgrade_test.cc
  DEPS common_http PkgConfig::nghttp2)

# Not a test: prints what an exchange costs. Build it in the release preset.
if(NOT GATEHOUSE_FUZZ)
  add_executable(exchange_bench exchange_bench.cc)
  target_include_directories(exchange_bench PRIVATE ${CMAKE_SOURCE_DIR})
  target_link_libraries(exchange_bench PRIVATE common_http gatehouse_warnings)
endif()
