gatehouse_library(proxy_usage COLD
  SOURCES held_clients.cc service.cc
  DEPS common_env common_rpc etcd_usage proxy_identity proxy_upstream
  PRIVATE_DEPS etcd_access etcd_client)
