gatehouse_library(member_apply
  SOURCES alarm_layers.cc applier.cc auth_layer.cc auth_request.cc backend_layer.cc cost.cc decode.cc describe.cc kv_request.cc
          permissions.cc preload.cc put.cc reach.cc request.cc results.cc supported.cc txn.cc
  DEPS common_base common_codec common_env member_alarm member_auth member_backend member_lease member_membership member_mvcc member_raft
       member_schema proto_etcd proto_internal
  PRIVATE_DEPS etcd_canonical)
