gatehouse_test(test_member_options
  SOURCES feature_gates_test.cc file_test.cc oracle_test.cc options_test.cc refusal_test.cc url_test.cc
  DEPS member_options
  DEFINITIONS GATEHOUSE_OPTIONS_PAGE="${CMAKE_SOURCE_DIR}/docs/reference/flags.md"
              GATEHOUSE_ORACLE_PROGRAM="${CMAKE_SOURCE_DIR}/build/oracle/usr/bin/etcd")
