# DNS parses records for every query.
gatehouse_library(etcd_live_record SOURCES live_record.cc DEPS common_base common_codec PRIVATE_DEPS common_net)
gatehouse_library(etcd_services COLD
  SOURCES filter.cc listing.cc lost_record.cc records.cc
  DEPS common_base proto_etcd
  PRIVATE_DEPS common_codec etcd_client etcd_live_record)
gatehouse_library(etcd_services_http COLD
  SOURCES handler.cc
  DEPS common_env common_http common_rpc common_web etcd_access etcd_services
  PRIVATE_DEPS common_codec etcd_client etcd_gateway proto_etcd)
