gatehouse_fuzz(fuzz_v2keys
  SOURCES v2keys_fuzz.cc
  DEPS etcd_v2keys proto_etcd
  CORPUS ${CMAKE_CURRENT_SOURCE_DIR}/corpus)
