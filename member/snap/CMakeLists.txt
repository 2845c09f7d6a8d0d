gatehouse_library(member_snap COLD
  SOURCES database.cc snapshot_file.cc
  DEPS common_base common_env member_raft member_wal
  PRIVATE_DEPS common_codec proto_internal)
