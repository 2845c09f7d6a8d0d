gatehouse_test(test_etcd_usage
  SOURCES meter_test.cc request_summary_test.cc
  DEPS common_codec etcd etcd_usage proto_etcd)
