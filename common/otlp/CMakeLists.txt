gatehouse_library(common_otlp COLD
  SOURCES answer.cc encode.cc exporter.cc options.cc
  DEPS common_base common_config common_env common_log common_metrics common_net common_rpc common_trace
  PRIVATE_DEPS common_codec common_httpio)
