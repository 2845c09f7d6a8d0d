gatehouse_library(common_codec
  SOURCES base64.cc crc32c.cc decompressor.cc gzip_encoder.cc json_cursor.cc json_string.cc json_value.cc json_writer.cc
          percent.cc rfc3339.cc sha1.cc sha256.cc
  DEPS common_base
  PRIVATE_DEPS mbedtls PkgConfig::nettle $<TARGET_PROPERTY:GATEHOUSE_PROTOBUF> protobuf::libprotobuf rapidjson ZLIB::ZLIB)

# Separate, so that the proxy does not need zstd.
gatehouse_library(common_archive_format COLD
  SOURCES archive_format.cc
  DEPS common_codec
  PRIVATE_DEPS PkgConfig::zstd)
