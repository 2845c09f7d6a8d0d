# The identity of a member's data, and the decision whether the member may serve it.
gatehouse_library(member_history COLD
  SOURCES agreement.cc conditions.cc copy_detector.cc decision.cc fork_records.cc open_history.cc participant.cc reports.cc
          second_cluster.cc survey.cc vote_policy.cc
  DEPS common_env common_log common_metrics member_autopilot_policy member_bootstrap member_membership member_peers member_replica
  PRIVATE_DEPS common_codec member_schema proto_internal)
