gatehouse_library(etcd_canonical
  SOURCES encoding.cc schema.cc stored.cc
  PRIVATE_DEPS common_base common_codec proto_etcd)
