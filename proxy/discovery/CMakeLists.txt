# Members by DNS.
gatehouse_library(proxy_discovery COLD
  SOURCES discovery.cc
  DEPS common_base common_log common_loop proxy_options)
