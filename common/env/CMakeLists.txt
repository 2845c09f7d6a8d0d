gatehouse_library(common_env
  SOURCES byte_stream.cc command_line.cc disk_file_system.cc entropy.cc executor.cc file_system.cc
          init_process.cc mapping_fault.cc paced_work.cc replace_file.cc resource_limits.cc service.cc thread_support.cc
          watchdog.cc whole_file.cc
  CATCHING_SOURCES background_pool.cc
  DEPS common_base)
