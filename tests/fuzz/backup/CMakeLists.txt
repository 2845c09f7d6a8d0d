gatehouse_fuzz(fuzz_backup
  SOURCES backup_fuzz.cc
  DEPS member_backup common_codec
  CORPUS ${CMAKE_CURRENT_SOURCE_DIR}/corpus)
