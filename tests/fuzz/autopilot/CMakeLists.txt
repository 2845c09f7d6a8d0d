gatehouse_fuzz(fuzz_autopilot_control
  SOURCES control_fuzz.cc
  DEPS member_autopilot_policy
  CORPUS ${CMAKE_CURRENT_SOURCE_DIR}/corpus)
