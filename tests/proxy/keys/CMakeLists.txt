gatehouse_test(test_proxy_keys SOURCES tree_test.cc DEPS proxy_keys proto_etcd)
