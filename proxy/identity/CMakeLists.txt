gatehouse_library(proxy_identity
  SOURCES auth_revision.cc certificate_users.cc voucher.cc
  DEPS common_base common_env common_http common_log common_rpc common_tls etcd_access
  PRIVATE_DEPS common_codec common_web etcd etcd_client proto_etcd)
