# Which keys of v3 are those of v2: also for tools that write them.
gatehouse_library(etcd_v2keys_layout COLD SOURCES layout.cc lifetime.cc DEPS common_base PRIVATE_DEPS common_codec)
gatehouse_library(etcd_v2keys COLD
  SOURCES cluster.cc conversation.cc delete.cc event.cc expiry.cc feeds.cc keys.cc listing.cc node.cc
          operation.cc poll.cc put.cc read.cc request.cc response.cc service.cc store_watch.cc write.cc
  DEPS common_base common_env common_http common_rpc common_web etcd_access etcd_client etcd_v2keys_layout proto_etcd
  PRIVATE_DEPS common_codec etcd_transcode)
