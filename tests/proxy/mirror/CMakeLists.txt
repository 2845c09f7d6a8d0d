gatehouse_test(test_proxy_mirror
  SOURCES
    census_test.cc copy_file_test.cc feed_events_test.cc feed_streams_test.cc mirror_list_test.cc range_test.cc store_test.cc
    listing_test.cc proof_test.cc prover_test.cc verifier_test.cc watch_group_test.cc
  DEPS common_httpio proxy_feed proxy_api proto_etcd)
gatehouse_test(test_proxy_mirror_decision SOURCES decision_test.cc DEPS proxy_mirror)
