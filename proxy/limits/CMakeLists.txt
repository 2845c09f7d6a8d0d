gatehouse_library(proxy_limits
  SOURCES client_limits.cc rate_limit.cc
  DEPS common_env common_httpio common_log common_metrics proxy_queue)
