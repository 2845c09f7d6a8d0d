# Continuous backup: the member writes it, gatehousectl reads it. This directory has the format and the targets.
gatehouse_library(member_backup_format COLD
  SOURCES clock.cc format.cc metadata.cc state_hash.cc target.cc
  DEPS common_base common_env etcd member_backend member_mvcc member_raft
  PRIVATE_DEPS common_codec member_schema PkgConfig::zstd)
add_subdirectory(s3)
gatehouse_library(member_backup_targets COLD
  SOURCES open_target.cc
  CATCHING_SOURCES directory_target.cc
  DEPS member_backup_format member_backup_s3
  PRIVATE_DEPS Threads::Threads)
add_subdirectory(reader)
add_subdirectory(writer)

add_library(member_backup INTERFACE)
target_link_libraries(member_backup INTERFACE member_backup_reader member_backup_targets member_backup_writer)
