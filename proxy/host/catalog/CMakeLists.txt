# Instances that stay in DNS and templates after their lease has expired.
gatehouse_library(proxy_kept
  SOURCES kept_instances.cc port_probes.cc
  DEPS common_debug common_env common_log common_metrics common_net common_rpc etcd_client etcd_services
  PRIVATE_DEPS etcd_live_record proto_etcd)
