# What the configuration says of the services of this host.
gatehouse_library(proxy_local_services_declared COLD
  SOURCES catalog.cc check_options.cc declaration.cc declared_files.cc fields.cc heartbeats.cc
          template_declaration.cc
  DEPS common_base common_config common_env common_log
  PRIVATE_DEPS common_http common_net common_tls proxy_dns_message)

# Their checks, and their records in the cluster.
gatehouse_library(proxy_local_services COLD
  SOURCES agent.cc api.cc bare_line_feeds.cc check.cc health.cc host_address.cc instance.cc leased_records.cc
          host_presence.cc local_services.cc lost_hosts.cc monitor.cc record.cc tls_dialers.cc
  DEPS common_base common_debug common_env common_log common_loop common_metrics common_net common_rpc etcd_client
       common_tls etcd_access etcd_services proxy_local_services_declared proxy_upstream
  PRIVATE_DEPS common_codec etcd_gateway common_httpio common_web proto_etcd proxy_dns_message)
