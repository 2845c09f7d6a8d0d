gatehouse_library(member_lease SOURCES lessor.cc primary.cc
  DEPS common_base common_metrics member_backend member_schema
  PRIVATE_DEPS etcd)
