# Continuous backup: the member writes it, gatehousectl reads it.
gatehouse_library(member_backup
  SOURCES catalog.cc clock.cc database.cc directory_target.cc format.cc log_buffer.cc log_shipper.cc replayer.cc
          retention.cc service.cc snapshot_uploader.cc state_hash.cc target.cc
          s3_client.cc s3_config.cc s3_credentials.cc s3_profile.cc s3_protocol.cc s3_target.cc s3_transport.cc
  DEPS common_base common_env common_httpio common_log common_metrics member_apply member_backend member_mvcc member_raft
  PRIVATE_DEPS common_codec common_loop common_net common_tls member_replica member_schema PkgConfig::expat
               PkgConfig::nettle PkgConfig::zstd Threads::Threads)
