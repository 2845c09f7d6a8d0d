gatehouse_library(sim_kernel SOURCES kernel.cc recovery_paths.cc scheduler.cc sockets.cc DEPS common_env common_log common_loop common_net)
gatehouse_library(sim_member_host
  SOURCES bucket.cc liar.cc member_host.cc storage.cc
  DEPS common_config common_sim member_run sim_kernel
  PRIVATE_DEPS member_json member_schema proto_etcd)
gatehouse_library(sim_proxy_host SOURCES proxy_host.cc DEPS common_config common_sim proxy_run sim_kernel)
gatehouse_library(sim_system COLD
  SOURCES address_incidents.cc administration.cc backup_checks.cc deployment.cc known_faults.cc kv_clients.cc lease_clients.cc ledger.cc
          maintenance.cc mistakes.cc repairs.cc restraint.cc scenario.cc session.cc slow_reader.cc watch_client.cc
          backup_incidents.cc copies.cc forces.cc history_incidents.cc wrong_volumes.cc watch_contract.cc watch_streams.cc
          host_incidents.cc host_observers.cc stalled_member.cc neighbor_clients.cc neighbors.cc write_audit.cc lying_watches.cc
  DEPS proto_etcd sim_member_host sim_proxy_host)

# An object file precedes all libraries on the link line, and the first definition of a symbol wins.
set(seams seams.cc thread_seams.cc)
# Later versions of libstdc++ expose a thread's state only to the code that implements threads.
set_source_files_properties(thread_seams.cc PROPERTIES COMPILE_DEFINITIONS _GLIBCXX_THREAD_IMPL)
# The library's copy of loop_threads.cc may have inlined the real event loop.
add_library(sim_seams OBJECT ${seams} ${CMAKE_SOURCE_DIR}/common/loop/loop_threads.cc)
target_link_libraries(sim_seams PRIVATE sim_member_host sim_proxy_host PkgConfig::uv gatehouse_warnings)
target_link_options(sim_seams INTERFACE LINKER:--allow-multiple-definition)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${seams})
foreach(source ${seams})
  file(STRINGS ${source} wrapped REGEX "^WRAP\\(")
  list(TRANSFORM wrapped REPLACE "^WRAP\\(\"([^\"]+)\".*" "LINKER:--wrap=\\1")
  target_link_options(sim_seams INTERFACE ${wrapped})
endforeach()
