gatehouse_test(test_member_transport
  SOURCES fan_out_test.cc fetch_test.cc framing_test.cc peer_port_test.cc snapshot_test.cc sockets_test.cc transport_test.cc
  DEPS member_transport common_codec tls_test_certificates)

# One cluster of stock etcd and members of ours: real processes, so only builds without a sanitizer have it.
if(NOT GATEHOUSE_FUZZ AND NOT GATEHOUSE_SANITIZE)
  add_executable(interop_members interop_members.cc)
  set_target_properties(interop_members PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests)
  target_link_libraries(interop_members PRIVATE member_transport common_loop gatehouse_warnings)
  add_test(NAME member/transport-interop
    COMMAND ${GATEHOUSE_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/interop_test.py --members $<TARGET_FILE:interop_members>)
  set_tests_properties(member/transport-interop PROPERTIES TIMEOUT 300 LABELS conformance)
endif()
