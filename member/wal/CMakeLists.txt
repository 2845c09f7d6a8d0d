gatehouse_library(member_wal
  SOURCES create.cc log.cc open.cc purge.cc reader.cc record.cc replay.cc salvage.cc segment.cc spare.cc writer.cc
  DEPS common_base common_env member_raft proto_internal
  PRIVATE_DEPS common_codec Threads::Threads)
