gatehouse_library(member_usage COLD
  SOURCES cluster_traffic.cc disk_usage.cc service.cc
  DEPS common_base common_env common_net common_rpc etcd_usage member_api member_membership member_mvcc member_transport
  PRIVATE_DEPS etcd member_schema)
