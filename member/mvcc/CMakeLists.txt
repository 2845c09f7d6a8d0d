gatehouse_library(member_mvcc
  SOURCES compactor.cc file_rows.cc hash.cc index.cc load.cc metrics.cc range.cc reading.cc sort_by_key.cc store.cc
          range_cursor.cc tree.cc write_txn.cc
  DEPS common_base common_codec common_log common_metrics etcd member_backend member_schema
  PRIVATE_DEPS Threads::Threads)
