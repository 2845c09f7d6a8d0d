gatehouse_test(test_member_watch
  SOURCES cold_pages_test.cc compacted_history_test.cc frames_test.cc large_revision_test.cc lockstep_test.cc parked_watchers_test.cc threads_test.cc
  DEPS common_codec common_env member_watch proto_etcd)
