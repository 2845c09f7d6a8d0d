gatehouse_fuzz(fuzz_membership
  SOURCES membership_fuzz.cc
  DEPS member_membership
  CORPUS ${CMAKE_CURRENT_SOURCE_DIR}/corpus)
gatehouse_fuzz(fuzz_history
  SOURCES history_fuzz.cc
  DEPS member_membership
  CORPUS ${CMAKE_CURRENT_SOURCE_DIR}/corpus_history)
