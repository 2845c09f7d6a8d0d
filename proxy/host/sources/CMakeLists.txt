# The keys and instances that DNS and templates are served from.
gatehouse_library(proxy_sources
  SOURCES kept_instances.cc memory_limit.cc port_probes.cc prefix_set.cc
  DEPS common_debug common_env common_log common_metrics common_net common_rpc etcd etcd_client etcd_services proxy_keys
  PRIVATE_DEPS etcd_access etcd_live_record proto_etcd)
