gatehouse_fuzz(fuzz_etcd_canonical
  SOURCES encoding_fuzz.cc
  DEPS common_base etcd_canonical proto_etcd
  CORPUS ${CMAKE_CURRENT_SOURCE_DIR}/corpus)
