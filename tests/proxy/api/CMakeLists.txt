gatehouse_test(test_proxy_api
  SOURCES authorizer_test.cc disk_copy_test.cc kv_test.cc large_watch_test.cc logins_test.cc
          methods_test.cc order_test.cc outage_test.cc read_proof_test.cc range_splicer_test.cc round_trips_test.cc
          shared_gets_test.cc feed_test.cc range_handler_test.cc txn_reads_test.cc
          watch_sequencer_test.cc watch_test.cc write_test.cc
          automatic/credentials_test.cc automatic/demand_test.cc automatic/reads_test.cc automatic/watchers_test.cc
  DEPS common_env common_httpio common_loop proxy_api proto_etcd)
