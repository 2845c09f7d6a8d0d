gatehouse_test(test_proxy_quota SOURCES brake_test.cc history_test.cc DEPS proxy_quota proxy_upstream proxy_usage)
