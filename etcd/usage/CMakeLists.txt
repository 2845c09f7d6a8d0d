# Reports and their JSON form, which gatehousectl shares with the servers.
gatehouse_library(etcd_usage_report COLD
  SOURCES disk_groups.cc names.cc report.cc traffic_table.cc
  DEPS common_base etcd_client proto_usage
  PRIVATE_DEPS common_codec)

gatehouse_library(etcd_usage
  SOURCES audit_entry.cc audit_log.cc call_record.cc http_audit.cc meter.cc pages.cc recorded_calls.cc recorder.cc
          request_summary.cc token_users.cc
  DEPS common_base common_env common_http common_log common_metrics common_rpc common_web etcd_access etcd_canonical etcd_usage_report
  PRIVATE_DEPS common_codec etcd etcd_transcode proto_etcd Threads::Threads)
