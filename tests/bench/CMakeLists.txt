# The two marks between which our rpc layer is measured (echo.py).
add_executable(echo_bare echo_bare.cc)
target_link_libraries(echo_bare PRIVATE PkgConfig::uv PkgConfig::nghttp2 Threads::Threads gatehouse_warnings)

add_executable(echo_grpcpp echo_grpcpp.cc)
target_link_libraries(echo_grpcpp PRIVATE grpcpp Threads::Threads gatehouse_warnings)

add_executable(rpc_echo rpc_echo.cc)
target_include_directories(rpc_echo PRIVATE ${CMAKE_SOURCE_DIR})
target_link_libraries(rpc_echo PRIVATE common_rpc common_httpio common_loop common_net gatehouse_warnings)

add_executable(backup_restore backup_restore.cc)
target_link_libraries(backup_restore PRIVATE common_codec member_backup member_schema gatehouse_warnings)

add_executable(slow_sync slow_sync.c)
target_link_libraries(slow_sync PRIVATE Threads::Threads)

add_subdirectory(gatehouse_bench)

# The program as users run it, in builds without a sanitizer.
if(NOT GATEHOUSE_FUZZ AND NOT GATEHOUSE_SANITIZE)
  add_test(NAME bench/operations
    COMMAND ${GATEHOUSE_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/operations_test.py
            $<TARGET_FILE:gatehouse-bench> $<TARGET_FILE:echo_bare>)
  set_tests_properties(bench/operations PROPERTIES TIMEOUT 180 LABELS bench)
  add_test(NAME bench/paired COMMAND ${GATEHOUSE_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/paired_test.py)
  add_test(NAME bench/side_by_side
    COMMAND ${GATEHOUSE_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/side_by_side_test.py)
  set_tests_properties(bench/paired bench/side_by_side PROPERTIES TIMEOUT 30 LABELS bench)
endif()

if(TEST bench/side_by_side)
  # It starts a process at idle priority, which gets no CPU while other tests run.
  set_tests_properties(bench/side_by_side PROPERTIES RUN_SERIAL ON)
endif()
