gatehouse_library(etcd_services COLD
  SOURCES listing.cc
  DEPS common_base
  PRIVATE_DEPS common_codec etcd_transcode)
gatehouse_library(etcd_services_http COLD
  SOURCES handler.cc
  DEPS common_env common_http common_rpc etcd_access etcd_services
  PRIVATE_DEPS common_web etcd_gateway proto_etcd)
