# How a first start finds the cluster that it belongs to.
gatehouse_library(member_bootstrap COLD
  SOURCES ask_peers.cc backup_guard.cc discovery.cc initial_members.cc join.cc own_database.cc srv.cc
  DEPS common_loop common_tls member_backend member_backup_reader member_membership member_mvcc member_options member_replica member_url_lookup
  PRIVATE_DEPS common_codec common_env common_net common_rpc etcd_access member_schema proto_etcd member_peers member_transport)

# Apart from the above, because gatehousectl uses it too.
gatehouse_library(member_url_lookup COLD
  SOURCES url_lookup.cc
  DEPS common_log common_loop member_membership
  PRIVATE_DEPS common_net)
