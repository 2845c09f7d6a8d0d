gatehouse_library(member_api_watch
  SOURCES watch.cc
  DEPS common_base common_debug common_env common_rpc member_watch
  PRIVATE_DEPS proto_etcd)
gatehouse_library(member_api
  SOURCES auth.cc callers.cc cluster.cc gate.cc keep_alive.cc kv.cc kv_read.cc kv_write.cc lease.cc long_read.cc maintenance.cc
          point_reads.cc read_times.cc request_log.cc request_metrics.cc snapshot_stream.cc
          kv_response.cc pin_limit.cc response_cost.cc txn_precheck.cc txn_weight.cc unary.cc validate.cc
  DEPS common_base common_codec common_env common_log common_metrics common_rpc common_rpc_metrics member_alarm
       member_apply member_auth member_backend member_lease member_membership member_mvcc member_replica
  PRIVATE_DEPS etcd_access member_schema proto_etcd proto_internal)
