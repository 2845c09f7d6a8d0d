gatehouse_test(test_common_web SOURCES answer_test.cc browsers_test.cc compression_test.cc DEPS common_web common_rpc)
