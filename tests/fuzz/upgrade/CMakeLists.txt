gatehouse_fuzz(fuzz_proxy_upgrade
  SOURCES channel_fuzz.cc
  DEPS proxy_upgrade
  CORPUS ${CMAKE_CURRENT_SOURCE_DIR}/corpus)
