gatehouse_test(test_proxy_upgrade SOURCES channel_test.cc DEPS proxy_upgrade)
