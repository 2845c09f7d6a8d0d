gatehouse_fuzz(fuzz_access
  SOURCES access_fuzz.cc
  DEPS etcd_access
  CORPUS ${CMAKE_CURRENT_SOURCE_DIR}/corpus)
gatehouse_fuzz(fuzz_rest_request
  SOURCES rest_request_fuzz.cc
  DEPS etcd_gateway
  CORPUS ${CMAKE_CURRENT_SOURCE_DIR}/corpus_rest)
