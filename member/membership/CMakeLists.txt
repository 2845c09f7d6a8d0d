gatehouse_library(member_membership COLD
  SOURCES cluster.cc conf_change.cc database_history.cc history_file.cc history_record.cc ids.cc initial_cluster.cc peer_urls.cc
          landmarks.cc release.cc url_comparison.cc v2.cc
  DEPS common_base common_env etcd member_backend member_json proto_internal
  PRIVATE_DEPS common_codec member_schema)
