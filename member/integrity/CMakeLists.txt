gatehouse_library(member_integrity COLD
  SOURCES monitor.cc policy.cc
  DEPS common_base common_env common_log common_metrics member_peers member_replica
  PRIVATE_DEPS member_json proto_etcd)
