gatehouse_test(test_member_mvcc
  SOURCES key_version_test.cc lockstep_test.cc range_test.cc readers_test.cc sort_by_key_test.cc
          integrity_test.cc large_delete_test.cc range_cursor_test.cc store_test.cc
  DEPS member_mvcc proto_etcd
  TIMEOUT 300)

if(NOT GATEHOUSE_FUZZ)
  get_property(suite GLOBAL PROPERTY GATEHOUSE_COMMAND_OF_test_member_mvcc)
  add_test(NAME test_member_mvcc/damage-soak COMMAND ${suite} --gtest_filter=Integrity.*)
  set_tests_properties(test_member_mvcc/damage-soak PROPERTIES TIMEOUT 1200 ENVIRONMENT GATEHOUSE_DAMAGE_SEEDS=10000)
  add_executable(mvcc_bench mvcc_bench.cc)
  target_link_libraries(mvcc_bench PRIVATE member_mvcc gatehouse_warnings)
endif()
