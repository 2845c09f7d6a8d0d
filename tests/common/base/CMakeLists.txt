gatehouse_test(test_common_base SOURCES ascii_test.cc base_test.cc redact_test.cc trim_test.cc DEPS common_base)
