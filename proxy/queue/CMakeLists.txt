gatehouse_library(proxy_queue
  SOURCES demand.cc fair_queue.cc lane.cc limit.cc turns.cc
  DEPS common_base etcd
  PRIVATE_DEPS common_codec)
