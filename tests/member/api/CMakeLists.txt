gatehouse_test(test_member_api_watch
  SOURCES watch_test.cc
  DEPS common_codec common_env common_rpc member_api_watch proto_etcd)
gatehouse_test(test_member_api_gate
  SOURCES gate_test.cc
  DEPS member_api)
gatehouse_test(test_member_api_point_reads
  SOURCES point_reads_test.cc
  DEPS member_api)
gatehouse_test(member_api_lock_election_test
  SOURCES lock_election_test.cc
  DEPS etcd_concurrency common_env common_rpc proto_etcd)

# Lock and Election beside stock etcd's own, on stock etcd's keys. The programs run as users' do, so only builds without
# a sanitizer have the test.
if(NOT GATEHOUSE_FUZZ AND NOT GATEHOUSE_SANITIZE)
  add_executable(lock_election_server lock_election_server.cc)
  target_link_libraries(lock_election_server PRIVATE
    common_httpio common_loop common_net etcd_concurrency proxy_api proxy_upstream gatehouse_warnings)
  add_executable(lock_election_client
    lock_election_client.cc
    ${CMAKE_SOURCE_DIR}/tests/conformance/grpc_client/lock_election.cc
    ${CMAKE_SOURCE_DIR}/tests/conformance/grpc_client/session.cc)
  target_link_libraries(lock_election_client PRIVATE proto_etcd_grpc gatehouse_warnings)
  foreach(program lock_election_server lock_election_client)
    set_target_properties(${program} PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests)
    target_include_directories(${program} PRIVATE ${CMAKE_SOURCE_DIR})
  endforeach()
  add_test(NAME conformance/lock-election
    COMMAND ${GATEHOUSE_PYTHON} ${CMAKE_SOURCE_DIR}/tests/conformance/run.py grpc
            --proxy $<TARGET_FILE:lock_election_server> --client $<TARGET_FILE:lock_election_client>)
  set_tests_properties(conformance/lock-election PROPERTIES TIMEOUT 200 LABELS conformance)
endif()
