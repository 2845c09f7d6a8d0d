gatehouse_fuzz(fuzz_usage
  SOURCES usage_fuzz.cc ${CMAKE_SOURCE_DIR}/ctl/cli/go_text.cc ${CMAKE_SOURCE_DIR}/ctl/doctor/metrics_page.cc
  DEPS common_codec etcd etcd_usage
  CORPUS ${CMAKE_CURRENT_SOURCE_DIR}/corpus)
