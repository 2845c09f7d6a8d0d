gatehouse_library(sim_kernel SOURCES kernel.cc sockets.cc DEPS common_env common_log common_loop common_net)
gatehouse_library(sim_member_host
  SOURCES member_host.cc storage.cc
  DEPS common_config common_sim member_run sim_kernel
  PRIVATE_DEPS member_json member_schema)
gatehouse_library(sim_proxy_host SOURCES proxy_host.cc DEPS common_config common_sim proxy_run sim_kernel)
gatehouse_library(sim_system COLD
  SOURCES deployment.cc kv_clients.cc lease_clients.cc ledger.cc repairs.cc scenario.cc session.cc watch_client.cc
  DEPS proto_etcd sim_member_host sim_proxy_host)

# An object file precedes all libraries on the link line, and the first definition of a symbol wins.
set(open_storage _ZN9gatehouse7replica12open_storageERNS_3env10FileSystemERKNS0_14StorageOptionsERKNS_3log6LoggerE)
add_library(sim_seams OBJECT seams.cc)
target_compile_definitions(sim_seams PRIVATE OPEN_STORAGE_SYMBOL="${open_storage}")
target_link_libraries(sim_seams PRIVATE sim_member_host PkgConfig::uv gatehouse_warnings)
target_link_options(sim_seams INTERFACE LINKER:--allow-multiple-definition LINKER:--wrap=${open_storage})
