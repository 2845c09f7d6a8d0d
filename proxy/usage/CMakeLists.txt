gatehouse_library(proxy_usage COLD
  SOURCES held_clients.cc history.cc local_clients.cc refused_writers.cc service.cc socket_owner.cc
  DEPS common_env common_loop common_rpc etcd_usage proxy_identity proxy_upstream
  PRIVATE_DEPS etcd_access etcd_client)
