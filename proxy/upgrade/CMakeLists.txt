# Replacing a running proxy with a new process.
gatehouse_library(proxy_upgrade COLD
  SOURCES channel.cc control.cc predecessor.cc successor.cc upgrader.cc
  DEPS common_base common_env common_log common_loop common_metrics
  PRIVATE_DEPS common_codec)
