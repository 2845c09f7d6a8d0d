gatehouse_library(member_watch
  SOURCES catch_up.cc compacted_history.cc event.cc feed.cc group.cc large_revision.cc metrics.cc outbox.cc pass.cc stream.cc
  DEPS common_base common_env common_log common_metrics etcd member_backend member_mvcc member_schema
  PRIVATE_DEPS common_codec)
