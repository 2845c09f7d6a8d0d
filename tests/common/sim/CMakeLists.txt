# A disk, a clock, a network and a log that exist in memory. All but the log fail from a seed.
gatehouse_library(common_sim
  SOURCES disk.cc executor.cc file_system.cc log_capture.cc memory_network.cc memory_stream.cc
  DEPS common_base common_env common_log common_net
  PRIVATE_DEPS spdlog::spdlog)

gatehouse_test(test_common_sim SOURCES file_system_test.cc memory_network_test.cc DEPS common_sim)
