# Dependency order.
add_subdirectory(options)
add_subdirectory(schema)
add_subdirectory(backend)
add_subdirectory(raft)
add_subdirectory(wal)
add_subdirectory(snap)
add_subdirectory(mvcc)
add_subdirectory(watch)
add_subdirectory(lease)
add_subdirectory(membership)
add_subdirectory(alarm)
add_subdirectory(auth)
add_subdirectory(apply)
add_subdirectory(transport)
add_subdirectory(replica)
add_subdirectory(backup)
add_subdirectory(api)
add_subdirectory(usage)
add_subdirectory(admin)
add_subdirectory(peers)
add_subdirectory(integrity)
add_subdirectory(bootstrap)
add_subdirectory(history)
add_subdirectory(autopilot)

gatehouse_library(member_run COLD
  SOURCES client_side.cc cluster_status.cc debug_pages.cc listeners.cc metrics.cc node.cc operations.cc process.cc raft_side.cc
          settings.cc state_machine.cc waiting_ports.cc worker.cc
  DEPS common_base common_debug common_env etcd_gateway common_httpio common_log common_loop common_metrics common_net common_otlp common_rpc
       common_rpc_metrics common_rpc_services common_tls etcd_transcode etcd_v2keys common_web member_admin member_api
       etcd_concurrency member_api_watch member_autopilot member_backup member_bootstrap member_history member_integrity member_options
       member_peers member_replica member_transport
  PRIVATE_DEPS member_schema proto_etcd proto_internal)
gatehouse_server(gatehouse-member SOURCES main.cc DEPS member_run server_allocator COMPONENT member)
