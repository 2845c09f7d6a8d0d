gatehouse_library(etcd_access
  SOURCES credentials.cc debug_access.cc http_caller.cc http_routes.cc login.cc password_target.cc rpc_routes.cc token_cache.cc
  DEPS common_base common_codec common_debug common_env common_http common_rpc common_web etcd
  PRIVATE_DEPS etcd_client etcd_transcode proto_etcd)
