# The S3 client, and a Target that uses it.
gatehouse_library(member_backup_s3 COLD
  SOURCES client.cc config.cc credentials.cc profile.cc protocol.cc target.cc transport.cc
  DEPS common_httpio member_backup_format
  PRIVATE_DEPS common_codec common_loop common_net common_tls PkgConfig::expat PkgConfig::nettle Threads::Threads)
