gatehouse_library(member_replica
  SOURCES apply_loop.cc apply_times.cc auto_compactor.cc convert.cc force_new_cluster.cc member_duties.cc lane.cc metrics.cc
          disk_monitor.cc file_monitor.cc lease_renewal.cc lost_entries.cc restored_database.cc shared_rows.cc stall_policy.cc
          pump.cc reads.cc replica.cc snapshot_transfer.cc snapshotter.cc status.cc storage.cc inherited_log.cc v2_tree.cc
          screening.cc write_backlog.cc
  DEPS common_base common_codec common_env common_log common_metrics member_alarm member_apply member_auth member_backend member_lease
       member_membership member_mvcc member_raft member_snap member_wal member_watch
  PRIVATE_DEPS Threads::Threads common_codec member_json member_schema proto_etcd proto_internal)
