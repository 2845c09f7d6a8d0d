# What a mirror holds and how it answers, what is worth one, and its file.
gatehouse_library(proxy_mirror
  SOURCES census.cc condition.cc copy_file.cc decision.cc range.cc store.cc
  DEPS common_base common_codec common_env etcd proxy_keys)

# Kept true by the members.
gatehouse_library(proxy_feed
  SOURCES caller.cc demand.cc disk_copy.cc feed.cc feed_check.cc feed_events.cc feed_history.cc feed_progress.cc
          feed_streams.cc history_check.cc keeper.cc large_response.cc listing.cc loans.cc mirror.cc prover.cc reader.cc
          revision_check.cc revision_question.cc source_query.cc sources.cc verifier.cc watch_group.cc
  DEPS common_debug common_env common_metrics etcd_client etcd_transcode proxy_mirror proxy_upstream
  PRIVATE_DEPS common_codec common_rpc etcd_access proto_etcd)
