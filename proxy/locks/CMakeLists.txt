gatehouse_library(proxy_locks COLD
  SOURCES certificate_locks.cc
  DEPS common_rpc proxy_services proxy_upstream
  PRIVATE_DEPS etcd_concurrency)
