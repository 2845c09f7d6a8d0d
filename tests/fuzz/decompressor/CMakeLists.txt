gatehouse_fuzz(fuzz_decompressor
  SOURCES decompressor_fuzz.cc
  DEPS common_archive_format
  CORPUS ${CMAKE_CURRENT_SOURCE_DIR}/corpus)
