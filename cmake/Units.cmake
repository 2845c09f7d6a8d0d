# Which libraries and test suites a whole build (GATEHOUSE_UNITY) compiles as one unit.
#
# Every unit costs the compiler seconds before its first line, so there are few of them. A library or suite that is not listed
# here is a unit of its own. Names in unnamed namespaces must be unique within a unit, and so must the names of GoogleTest's
# test suites.

# A larger unit is divided, because the compiler would need too much memory.
set(GATEHOUSE_UNIT_LINES 6000)

# gatehouse_merge(target NAME...): `target` compiles the sources of these libraries, or of these test suites.
function(gatehouse_merge target)
  if(GATEHOUSE_UNITY)
    foreach(name ${ARGN})
      set_property(GLOBAL PROPERTY GATEHOUSE_TARGET_OF_${name} ${target})
    endforeach()
  endif()
endfunction()

# The libraries of a row have the same options: all or none of them are COLD.
# The simulator replaces some functions when it is linked (tests/sim/system/seams.cc). Their callers in other libraries must be in
# another row, or they could inline the real function, even through a virtual call. This keeps common_loop by itself.
gatehouse_merge(unit_common_base common_base common_codec common_env)
gatehouse_merge(unit_common_http common_http common_net common_web common_websocket)
gatehouse_merge(unit_common_rpc common_httpio common_metrics common_rpc common_rpc_metrics common_trace)
gatehouse_merge(unit_etcd etcd etcd_access etcd_canonical etcd_client etcd_live_record etcd_transcode)
gatehouse_merge(unit_etcd_gateway etcd_gateway etcd_usage)
gatehouse_merge(unit_etcd_services common_debug common_otlp common_rpc_services etcd_concurrency etcd_services etcd_services_http
                etcd_ui etcd_usage_report etcd_v2keys etcd_v2keys_layout)

gatehouse_merge(unit_member_store member_alarm member_backend member_lease member_mvcc)
gatehouse_merge(unit_member_raft member_raft member_transport)
gatehouse_merge(unit_member_wal member_auth member_wal member_watch)
gatehouse_merge(unit_member_replica member_apply member_replica)
gatehouse_merge(unit_member_api member_api member_api_watch)
gatehouse_merge(unit_member_options member_json member_membership member_options member_snap member_url_lookup)
gatehouse_merge(unit_member_backup common_archive_format member_backup_format member_backup_reader member_backup_s3
                member_backup_targets member_backup_writer)
gatehouse_merge(unit_member_peers member_admin member_bootstrap member_history member_integrity member_peers member_usage)
gatehouse_merge(unit_member_run member_autopilot member_autopilot_policy member_run)

gatehouse_merge(unit_proxy_upstream proxy_identity proxy_limits proxy_queue proxy_quota proxy_upstream)
gatehouse_merge(unit_proxy_mirror proxy_feed proxy_keys proxy_mirror proxy_mirrored_records)
gatehouse_merge(unit_proxy_dns proxy_sources proxy_dns proxy_dns_message proxy_dns_records proxy_key_space)
gatehouse_merge(unit_proxy_options proxy_declarations proxy_options proxy_templates proxy_templates_render proxy_upgrade)
gatehouse_merge(unit_proxy_host proxy_agent proxy_checks proxy_host_records proxy_advertise)
gatehouse_merge(unit_proxy_run proxy_admin proxy_discovery proxy_layer4 proxy_certificate_locks proxy_run proxy_usage)

gatehouse_merge(unit_sim_hosts sim_kernel sim_member_host sim_proxy_host)
gatehouse_merge(unit_sim_raft sim_history sim_life sim_process)
gatehouse_merge(unit_bench bench_figures bench_kubernetes bench_load)

# The programs of the unit tests. Those of a later stage are apart, so that the default stage does not compile them.
gatehouse_merge(tests_common_base test_common_base test_common_codec test_common_config test_common_debug test_common_env
                test_common_log test_common_metrics test_common_otlp test_common_sim test_common_trace test_common_web
                test_common_websocket)
gatehouse_merge(tests_common_http test_common_http test_common_loop)
gatehouse_merge(tests_common_rpc test_common_httpio_client test_common_httpio_server test_common_net rpc_call_test rpc_local_test
                rpc_parts_test rpc_server_test rpc_services_test rpc_threads_test)
gatehouse_merge(tests_etcd gateway_test test_etcd test_etcd_access test_etcd_client test_etcd_transcode test_etcd_usage
                test_etcd_v2keys)
gatehouse_merge(tests_member member_admin_test member_api_lock_election_test test_member_alarm test_member_api_gate
                test_member_api_point_reads test_member_api_watch test_member_apply test_member_auth test_member_autopilot
                test_member_backup_s3 test_member_certificate_names test_member_corruption_check test_member_history
                test_member_integrity test_member_options test_member_peer_proof test_member_raft test_member_snap test_member_usage
                test_member_wal)
gatehouse_merge(tests_proxy test_proxy_agent test_proxy_sources test_proxy_dns test_proxy_key_space test_proxy_layer4
                test_proxy_limits test_proxy_quota test_proxy_mirror_decision test_proxy_options test_proxy_advertise test_proxy_reload
                test_proxy_templates test_proxy_upgrade test_proxy_waves)
gatehouse_merge(tests_tools crash_ledger_test test_ctl test_ctl_transfer)
gatehouse_merge(tests_member_store test_member_backend test_member_lease test_member_mvcc test_member_watch)
gatehouse_merge(tests_member_cluster test_member_backup test_member_membership test_member_raft_simulation test_member_replica
                test_member_transport)
gatehouse_merge(tests_proxy_requests test_proxy_keys test_proxy_mirror test_proxy_queue test_proxy_api test_proxy_upstream)
gatehouse_merge(tests_bench bench_figures_test bench_load_test bench_requests_test sim_linearizability_test)

# gatehouse_target_of(variable name): the target that compiles this library or test suite.
function(gatehouse_target_of variable name)
  get_property(target GLOBAL PROPERTY GATEHOUSE_TARGET_OF_${name})
  if(NOT target)
    set(target ${name})
  endif()
  set(${variable} ${target} PARENT_SCOPE)
endfunction()

# gatehouse_compile(target SOURCE...): adds sources to a target. A whole build merges those that are named relative to the current
# directory, and lists them in the target's property GATEHOUSE_SOURCES, relative to the top of the tree.
function(gatehouse_compile target)
  foreach(source ${ARGN})
    if(NOT source MATCHES "^[a-z].*\\.cc$")
      target_sources(${target} PRIVATE ${source})
      continue()
    endif()
    file(RELATIVE_PATH path ${CMAKE_SOURCE_DIR} ${CMAKE_CURRENT_SOURCE_DIR}/${source})
    set_property(TARGET ${target} APPEND PROPERTY GATEHOUSE_SOURCES ${path})
    if(GATEHOUSE_UNITY)
      set_property(GLOBAL APPEND PROPERTY GATEHOUSE_MERGING_TARGETS ${target})
    else()
      target_sources(${target} PRIVATE ${source})
    endif()
  endforeach()
endfunction()

# gatehouse_write_unit(file SOURCE...): CMake's own unity files have absolute paths, so a compiler cache could not serve a second
# clone.
function(gatehouse_write_unit file)
  list(TRANSFORM ARGN REPLACE ".+" "#include \"\\0\"\n" OUTPUT_VARIABLE lines)
  string(JOIN "" text ${lines})
  file(CONFIGURE OUTPUT ${file} CONTENT "${text}" @ONLY)
endfunction()

# Gives a target as few units as the limit allows, of about equal size.
function(gatehouse_add_units target)
  get_target_property(sources ${target} GATEHOUSE_SOURCES)
  set(total 0)
  set(starts)
  foreach(source ${sources})
    list(APPEND starts ${total})
    file(READ ${CMAKE_SOURCE_DIR}/${source} text)
    string(REGEX MATCHALL "\n" lines "${text}")
    list(LENGTH lines count)
    math(EXPR total "${total} + ${count}")
  endforeach()
  math(EXPR parts "${total} / ${GATEHOUSE_UNIT_LINES} + 1")
  foreach(source start IN ZIP_LISTS sources starts)
    math(EXPR part "${start} * ${parts} / (${total} + 1) + 1")
    list(APPEND part_${part} ${source})
  endforeach()
  foreach(part RANGE 1 ${parts})
    set(unit ${CMAKE_BINARY_DIR}/units/${target}_${part}.cc)
    gatehouse_write_unit(${unit} ${part_${part}})
    target_sources(${target} PRIVATE ${unit})
  endforeach()
endfunction()

function(gatehouse_add_all_units)
  get_property(targets GLOBAL PROPERTY GATEHOUSE_MERGING_TARGETS)
  list(REMOVE_DUPLICATES targets)
  foreach(target ${targets})
    gatehouse_add_units(${target})
  endforeach()
endfunction()
# A target's sources are known only when every directory has been read.
cmake_language(DEFER CALL gatehouse_add_all_units)
