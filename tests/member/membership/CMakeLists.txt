gatehouse_test(test_member_membership
  SOURCES cluster_test.cc conf_change_test.cc history_test.cc ids_test.cc initial_cluster_test.cc member_json_test.cc v2_test.cc
          url_comparison_test.cc
  DEPS common_sim member_autopilot_policy member_bootstrap member_history member_membership member_schema common_env)
