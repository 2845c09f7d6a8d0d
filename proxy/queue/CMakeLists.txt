gatehouse_library(proxy_queue
  SOURCES demand.cc fair_queue.cc group.cc turns.cc window.cc
  DEPS common_base etcd
  PRIVATE_DEPS common_codec)
