# The layer-4 mode: gatehouse-proxy gateway start.
gatehouse_library(proxy_layer4 COLD
  SOURCES endpoints.cc forwarder.cc gateway.cc options.cc pipe.cc
  DEPS common_base common_config common_env common_httpio common_log common_loop common_metrics common_net common_tls
       common_web proxy_discovery)
