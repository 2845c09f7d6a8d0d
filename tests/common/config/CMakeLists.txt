gatehouse_test(test_common_config
  SOURCES duration_test.cc file_test.cc flags_test.cc help_test.cc load_test.cc values_test.cc yaml_test.cc
  DEPS common_config)
gatehouse_fuzz(fuzz_common_config SOURCES config_fuzz.cc DEPS common_config
  CORPUS ${CMAKE_CURRENT_SOURCE_DIR}/corpus SECONDS 20)
