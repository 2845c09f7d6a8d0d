gatehouse_test(test_member_backend
  SOURCES backend_test.cc crash_test.cc damage_test.cc deep_tree_test.cc freelist_test.cc lockstep_test.cc readers_test.cc
    retired_files_test.cc scrub_test.cc
  DEPS member_backend
  TIMEOUT 300)

if(NOT GATEHOUSE_FUZZ)
  add_executable(backend_tool backend_tool.cc)
  target_link_libraries(backend_tool PRIVATE member_backend gatehouse_warnings)
  add_executable(backend_bench backend_bench.cc)
  target_link_libraries(backend_bench PRIVATE member_backend gatehouse_warnings)

  add_test(NAME test_member_backend/interop
    COMMAND ${GATEHOUSE_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/interop_test.py $<TARGET_FILE:backend_tool>)
  set_tests_properties(test_member_backend/interop PROPERTIES TIMEOUT 600)
endif()
