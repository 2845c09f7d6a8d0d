# The records of this host's services in the cluster.
gatehouse_library(proxy_host_records COLD
  SOURCES host_address.cc host_presence.cc keep_markers.cc leased_records.cc leased_records_exit.cc
          local_services.cc lost_hosts.cc plan.cc
  DEPS common_loop common_rpc etcd_client etcd_services proxy_checks
  PRIVATE_DEPS common_codec etcd_live_record proxy_upstream)
