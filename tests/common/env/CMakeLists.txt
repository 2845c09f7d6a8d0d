gatehouse_test(test_common_env
  SOURCES background_pool_test.cc command_line_test.cc entropy_test.cc executor_test.cc file_system_test.cc paced_work_test.cc
          lifetime_test.cc resource_limits_test.cc service_test.cc watchdog_test.cc
  DEPS common_env)
