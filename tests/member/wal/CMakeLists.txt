gatehouse_test(test_member_wal
  SOURCES crash_test.cc damage_test.cc log_test.cc record_test.cc writer_test.cc
  DEPS member_wal common_codec proto_internal
  TIMEOUT 300)

if(NOT GATEHOUSE_FUZZ)
  add_executable(wal_tool wal_tool.cc)
  target_link_libraries(wal_tool PRIVATE member_wal gatehouse_warnings)
  add_executable(wal_bench wal_bench.cc)
  target_link_libraries(wal_bench PRIVATE member_wal gatehouse_warnings)

  add_test(NAME test_member_wal/interop
    COMMAND ${GATEHOUSE_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/interop_test.py $<TARGET_FILE:wal_tool>)
  set_tests_properties(test_member_wal/interop PROPERTIES TIMEOUT 600)
endif()
