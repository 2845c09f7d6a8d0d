gatehouse_library(common_codec
  SOURCES base64.cc crc32c.cc gzip_encoder.cc json_string.cc json_writer.cc percent.cc rfc3339.cc sha1.cc sha256.cc
  DEPS common_base
  PRIVATE_DEPS mbedtls PkgConfig::nettle protobuf::libprotobuf rapidjson ZLIB::ZLIB)

# Separate, so that the proxy does not need zstd.
gatehouse_library(common_decompressor
  SOURCES decompressor.cc
  DEPS common_base
  PRIVATE_DEPS PkgConfig::zstd ZLIB::ZLIB)
