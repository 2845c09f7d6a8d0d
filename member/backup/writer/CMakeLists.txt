# Writes, checks, merges and prunes a backup.
gatehouse_library(member_backup_writer COLD
  SOURCES ages.cc chain_checker.cc log_buffer.cc log_merger.cc log_shipper.cc maintainer.cc metrics.cc retention.cc
          seen_backup.cc service.cc snapshot_uploader.cc
  DEPS common_log common_metrics member_backup_reader
  PRIVATE_DEPS common_codec member_replica member_schema Threads::Threads)
