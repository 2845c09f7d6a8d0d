gatehouse_test(test_member_autopilot
  SOURCES control_test.cc directory_test.cc join_policy_test.cc policy_test.cc
  DEPS common_sim member_autopilot_policy)
