gatehouse_test(test_proxy_options SOURCES data_directory_test.cc ignored_settings_test.cc options_test.cc route_options_test.cc DEPS proxy_options
  DEFINITIONS GATEHOUSE_OPTIONS_PAGE="${CMAKE_SOURCE_DIR}/docs/reference/flags.md")
