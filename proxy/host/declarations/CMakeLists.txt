# The services and templates of this host, from files and the local API.
gatehouse_library(proxy_declarations COLD
  SOURCES check_options.cc declaration.cc declared_files.cc fields.cc heartbeats.cc last_valid.cc
          record.cc store.cc template_declaration.cc
  DEPS common_base common_config common_env common_log
  PRIVATE_DEPS common_codec common_http common_net common_tls etcd_live_record proxy_dns_message)
