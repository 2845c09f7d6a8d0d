gatehouse_test(test_member_usage
  SOURCES disk_usage_test.cc
  DEPS member_usage)
