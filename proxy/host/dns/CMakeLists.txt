# Pure: messages, and the records that answer them.
gatehouse_library(proxy_dns_message
  SOURCES message.cc name.cc
  DEPS common_base common_codec)
gatehouse_library(proxy_dns_records
  SOURCES answer_cache.cc directory.cc index.cc look_up.cc service.cc vicinity.cc
  DEPS common_base common_log etcd_live_record proxy_dns_message proxy_keys
  PRIVATE_DEPS common_codec)

# Served by UDP and TCP.
gatehouse_library(proxy_dns
  SOURCES connection.cc external_hosts.cc kept_records.cc lease_times.cc responder.cc server.cc service_list.cc
  DEPS common_env common_loop common_metrics common_net common_rpc etcd_access etcd_services etcd_services_http proxy_dns_records proxy_sources
  PRIVATE_DEPS common_codec common_web etcd_client etcd_gateway proto_etcd)
