# The records of this host's services in the cluster.
gatehouse_library(proxy_host_records COLD
  SOURCES handover.cc host_address.cc host_presence.cc leased_records.cc
          local_services.cc lost_hosts.cc plan.cc reconcile.cc remote_drain.cc survey.cc withdrawal.cc
  DEPS common_loop common_rpc etcd_client etcd_live_record etcd_services proxy_checks proxy_sources
  PRIVATE_DEPS common_codec etcd_access)
