gatehouse_library(etcd_concurrency COLD
  SOURCES concurrency.cc election.cc lock.cc queue_place.cc
  DEPS common_base common_rpc etcd_client proto_etcd)
