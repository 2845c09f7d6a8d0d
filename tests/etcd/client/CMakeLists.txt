gatehouse_test(test_etcd_client SOURCES client_test.cc DEPS etcd_client)
