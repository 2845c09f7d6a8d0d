gatehouse_library(port_fuzzing COLD
  SOURCES exchanges.cc nodes.cc seeds.cc
  DEPS etcd etcd_transcode proto_etcd sim_member_host sim_proxy_host PkgConfig::nghttp2)
# seeds.cc learns the paths of the route tables from this function.
target_link_options(port_fuzzing INTERFACE
  LINKER:--wrap=_ZNK9gatehouse4etcd9HttpRoute7matchesESt17basic_string_viewIcSt11char_traitsIcEE)

gatehouse_test(test_port_corpus SOURCES corpus_test.cc DEPS sim_seams port_fuzzing TIMEOUT 300
  DEFINITIONS CORPUS="${CMAKE_CURRENT_SOURCE_DIR}/corpus")

foreach(program member proxy)
  # libFuzzer's own time limit would read the simulated clock.
  gatehouse_fuzz(fuzz_${program}_port SOURCES port_fuzz.cc DEPS sim_seams port_fuzzing
    CORPUS ${CMAKE_CURRENT_SOURCE_DIR}/corpus SECONDS 600 OPTIONS -timeout=0 -max_len=8192)
endforeach()
target_compile_definitions(fuzz_proxy_port PRIVATE FUZZ_PROXY)
