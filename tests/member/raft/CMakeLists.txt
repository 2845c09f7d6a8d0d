gatehouse_test(test_member_raft SOURCES leader_gone_test.cc parts_test.cc raft_paper_test.cc scenario.cc scenario_test.cc DEPS member_raft
  DEFINITIONS RAFT_SCRIPTS="${CMAKE_CURRENT_SOURCE_DIR}/scripts")
gatehouse_test(test_member_raft_simulation SOURCES simulation.cc simulation_test.cc DEPS member_raft TIMEOUT 300)
