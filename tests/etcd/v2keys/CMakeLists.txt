gatehouse_test(test_etcd_v2keys
  SOURCES event_test.cc expiry_test.cc layout_test.cc lifetime_test.cc listing_test.cc request_test.cc
  DEPS etcd_v2keys proto_etcd)
