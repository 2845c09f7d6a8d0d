gatehouse_test(test_proxy_queue SOURCES demand_test.cc fair_queue_test.cc limit_test.cc load_test.cc DEPS proxy_queue proto_etcd)
