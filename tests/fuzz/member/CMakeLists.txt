gatehouse_fuzz(fuzz_member_rpc
  SOURCES rpc_fuzz.cc
  DEPS common_env common_metrics common_rpc member_api etcd_concurrency member_api_watch member_membership
       sim_process
  CORPUS ${CMAKE_CURRENT_SOURCE_DIR}/corpus
  SECONDS 40)
