# What a member says to the others beside Raft's messages, and asks them.
gatehouse_library(member_peers COLD
  SOURCES certificate_names.cc corruption_check.cc hashes.cc leader_calls.cc metrics.cc peer_proof.cc peers.cc
          snapshot_port.cc statuses.cc versions.cc
  DEPS common_base common_env common_httpio common_log common_loop common_metrics common_net common_tls etcd_transcode
       member_lease member_membership member_mvcc member_options member_replica member_transport member_usage
  PRIVATE_DEPS common_codec common_http common_rpc member_schema proto_etcd proto_internal)
