gatehouse_fuzz(fuzz_copy_file
  SOURCES copy_file_fuzz.cc
  DEPS proxy_mirror
  CORPUS ${CMAKE_CURRENT_SOURCE_DIR}/corpus)

gatehouse_fuzz(fuzz_watch_parts
  SOURCES watch_parts_fuzz.cc
  DEPS proxy_services
  CORPUS ${CMAKE_CURRENT_SOURCE_DIR}/watch_corpus)

gatehouse_fuzz(fuzz_proof
  SOURCES proof_fuzz.cc
  DEPS proxy_mirror
  CORPUS ${CMAKE_CURRENT_SOURCE_DIR}/proof_corpus)
