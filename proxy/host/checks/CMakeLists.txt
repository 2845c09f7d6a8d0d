gatehouse_library(proxy_checks COLD
  SOURCES bare_line_feeds.cc check.cc health.cc instance.cc monitor.cc redirect.cc tls_dialers.cc
  DEPS common_base common_debug common_env common_log common_loop common_metrics common_net common_tls etcd_services
       proxy_declarations
  PRIVATE_DEPS common_codec common_httpio common_rpc proto_etcd)
