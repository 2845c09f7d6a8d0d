gatehouse_fuzz(fuzz_access
  SOURCES access_fuzz.cc
  DEPS etcd_access
  CORPUS ${CMAKE_CURRENT_SOURCE_DIR}/corpus)
