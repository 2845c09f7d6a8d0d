gatehouse_library(proxy_api
  SOURCES
    authorizer.cc grant_checks.cc kv.cc lease.cc logins.cc member_call.cc member_list.cc member_read.cc member_watches.cc methods.cc
    misses.cc order.cc observe.cc passthrough.cc permission_cache.cc range_handler.cc range_splicer.cc read.cc read_proof.cc
    relay.cc resumption.cc rewind_check.cc services.cc watch.cc
    watch_output.cc watch_sequencer.cc watch_sequencer_access.cc watch_sequencer_progress.cc watch_wire.cc write.cc
  DEPS common_debug common_rpc etcd_client etcd_transcode proxy_feed proxy_advertise proxy_upstream
  PRIVATE_DEPS common_codec etcd_access proto_etcd)
