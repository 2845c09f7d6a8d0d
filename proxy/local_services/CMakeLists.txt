# What the configuration says of the services of this host.
gatehouse_library(proxy_local_services_declared COLD
  SOURCES catalog.cc declaration.cc declared_files.cc fields.cc template_declaration.cc
  DEPS common_base common_config common_env common_log
  PRIVATE_DEPS common_net proxy_dns_message)

# Their checks, and their records in the cluster.
gatehouse_library(proxy_local_services
  SOURCES agent.cc api.cc bare_line_feeds.cc check.cc health.cc host_address.cc instance.cc leased_records.cc
          local_services.cc record.cc
  DEPS common_base common_debug common_env common_log common_loop common_metrics common_net common_rpc
       proxy_local_services_declared proxy_upstream
  PRIVATE_DEPS common_codec etcd_gateway common_httpio common_web proto_etcd proxy_dns_message)
