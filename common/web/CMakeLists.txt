gatehouse_library(common_web
  SOURCES answer.cc browsers.cc caching.cc compression.cc parameters.cc
  DEPS common_base common_env common_http
  PRIVATE_DEPS common_codec)
