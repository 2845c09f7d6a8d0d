gatehouse_test(test_member_replica
  SOURCES apply_loop_test.cc auto_compactor_test.cc member_duties_test.cc lane_test.cc pump_test.cc reads_test.cc
          snapshot_transfer_test.cc snapshotter_test.cc stall_policy_test.cc storage_test.cc file_monitor_test.cc
          screening_test.cc v2_tree_test.cc write_admission_test.cc
  DEPS member_replica member_schema proto_etcd proto_internal)
