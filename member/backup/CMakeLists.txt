# Continuous backup: the member writes it, gatehousectl reads it.
gatehouse_library(member_backup COLD
  SOURCES ages.cc catalog.cc chain_checker.cc clock.cc database.cc format.cc log_buffer.cc
          log_merger.cc log_reader.cc log_shipper.cc maintainer.cc metadata.cc metrics.cc replayer.cc retention.cc
          s3_client.cc s3_config.cc s3_credentials.cc s3_profile.cc s3_protocol.cc s3_target.cc s3_transport.cc
          selection.cc service.cc snapshot_reader.cc snapshot_uploader.cc state_hash.cc target.cc
  CATCHING_SOURCES directory_target.cc
  DEPS common_base common_env common_httpio common_log common_metrics etcd member_apply member_backend member_mvcc member_raft
  PRIVATE_DEPS common_codec common_loop common_net common_tls member_replica member_schema PkgConfig::expat
               PkgConfig::nettle PkgConfig::zstd Threads::Threads)
