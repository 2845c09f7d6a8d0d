# The unit tests in which threads share data, under the thread sanitizer: each suite is one test.

if(NOT GATEHOUSE_SANITIZE STREQUAL "thread")
  return()
endif()

add_custom_target(tests-with-threads)

function(with_threads cases)
  foreach(suite ${ARGN})
    gatehouse_target_of(program ${suite})
    add_dependencies(tests-with-threads ${program})
    get_property(command GLOBAL PROPERTY GATEHOUSE_COMMAND_OF_${suite})
    # Without random addresses: GCC 12's runtime ends at once where the kernel has more than 28 bits of them.
    add_test(NAME tsan/${suite} COMMAND setarch -R ${command} --gtest_brief=1 --gtest_filter=${cases})
    set_tests_properties(tsan/${suite} PROPERTIES TIMEOUT 300 LABELS tsan FAIL_REGULAR_EXPRESSION " 0 tests from")
  endforeach()
endfunction()

with_threads("*" test_common_env test_common_httpio_server test_common_log test_common_metrics test_common_net
             rpc_threads_test test_etcd_usage test_member_backup test_member_backup_s3 test_member_lease test_member_membership)
# The other cases of these run long on one thread.
with_threads("*Thread*:*Readers.*" test_common_loop test_common_tls test_member_backend test_member_mvcc
             test_member_transport test_member_wal test_member_watch)
