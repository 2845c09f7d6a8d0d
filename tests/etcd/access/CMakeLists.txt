gatehouse_test(test_etcd_access SOURCES access_test.cc DEPS etcd_access)
