# --autopilot and --join: the policies, and the code that gathers their input and executes their decisions.
gatehouse_library(member_autopilot_policy COLD
  SOURCES control.cc directory.cc file_identity.cc founder_refusal.cc join_identity.cc join_policy.cc policy.cc
  DEPS common_base common_env member_membership proto_internal
  PRIVATE_DEPS common_codec member_json member_wal)
gatehouse_library(member_autopilot COLD
  SOURCES autopilot.cc backup_room.cc commands.cc control_store.cc disk_guard.cc joiner.cc journal.cc poll.cc service.cc
          standby.cc startup.cc
  DEPS common_httpio common_log common_loop common_metrics common_net common_tls member_autopilot_policy member_bootstrap
       member_api member_history member_options member_peers member_replica member_transport proto_usage
  PRIVATE_DEPS common_codec member_json member_snap member_wal proto_etcd)
