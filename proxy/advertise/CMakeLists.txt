# This proxy's record in the cluster, and those of the others.
gatehouse_library(proxy_advertise COLD
  SOURCES record.cc registration.cc roster.cc
  DEPS common_base common_env common_log common_rpc etcd_client
  PRIVATE_DEPS common_codec proto_etcd)
