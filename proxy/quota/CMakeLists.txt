gatehouse_library(proxy_quota
  SOURCES brake.cc databases.cc refusals.cc shared_brake.cc writers.cc
  DEPS common_base proxy_queue
  PRIVATE_DEPS etcd_usage_report)
