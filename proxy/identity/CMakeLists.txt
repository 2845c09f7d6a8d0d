gatehouse_library(proxy_identity
  SOURCES auth_revision.cc certificate_users.cc voucher.cc
  DEPS common_base common_env common_http common_log common_rpc common_tls etcd_access
  PRIVATE_DEPS common_codec common_web etcd etcd_client proto_etcd)

gatehouse_library(proxy_certificate_locks COLD
  SOURCES certificate_locks.cc
  DEPS common_rpc proxy_api proxy_upstream
  PRIVATE_DEPS etcd_concurrency)
