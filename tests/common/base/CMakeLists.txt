gatehouse_test(test_common_base SOURCES base_test.cc trim_test.cc DEPS common_base)
