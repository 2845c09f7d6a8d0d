gatehouse_library(common_debug COLD
  SOURCES pages.cc part.cc
  DEPS common_base common_env common_http
  PRIVATE_DEPS common_codec common_log common_web)
