# The differential tests: one session against stock etcd, and through gatehouse-proxy or against gatehouse-member. They run
# the programs as users do, so only builds without a sanitizer have them.

if(GATEHOUSE_FUZZ OR GATEHOUSE_SANITIZE)
  return()
endif()

# These clients wait for servers: optimising them would only cost the compiler's time.
add_compile_options(-O0)

add_executable(conformance-grpc-client)
gatehouse_compile(conformance-grpc-client
  grpc_client/auth.cc
  grpc_client/cluster_maintenance.cc
  grpc_client/compaction_rules.cc
  grpc_client/kv.cc
  grpc_client/lease.cc
  grpc_client/lease_rules.cc
  grpc_client/lock_election.cc
  grpc_client/main.cc
  grpc_client/quota.cc
  grpc_client/random.cc
  grpc_client/range_rules.cc
  grpc_client/session.cc
  grpc_client/transactions.cc
  grpc_client/transport.cc
  grpc_client/txn_rules.cc
  grpc_client/watch.cc
  grpc_client/watch_rules.cc)
set_target_properties(conformance-grpc-client PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests)
target_include_directories(conformance-grpc-client PRIVATE ${CMAKE_SOURCE_DIR})
target_link_libraries(conformance-grpc-client PRIVATE proto_etcd_grpc crypto gatehouse_warnings)
gatehouse_precompile(conformance-grpc-client grpc)

add_executable(conformance-odd-values odd_values/main.cc odd_values/requests.cc)
add_executable(conformance-odd-traffic odd_values/traffic.cc odd_values/requests.cc)
foreach(program conformance-odd-values conformance-odd-traffic)
  set_target_properties(${program} PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests)
  target_include_directories(${program} PRIVATE ${CMAKE_SOURCE_DIR})
  target_link_libraries(${program} PRIVATE proto_etcd_grpc Threads::Threads gatehouse_warnings)
  gatehouse_precompile(${program} grpc)
endforeach()

add_test(NAME conformance/transcript COMMAND ${GATEHOUSE_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/transcript_test.py)
set_tests_properties(conformance/transcript PROPERTIES TIMEOUT 30 LABELS conformance)

# conformance_test(name arguments...): one run of run.py.
function(conformance_test name)
  add_test(NAME conformance/${name}
    COMMAND ${GATEHOUSE_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/run.py ${ARGN} --client $<TARGET_FILE:conformance-grpc-client>)
  set_tests_properties(conformance/${name} PROPERTIES TIMEOUT 300 LABELS conformance SKIP_RETURN_CODE 77)
endfunction()

# What is listed as known between the two stock members is so: else the lists below would forgive by mistake.
foreach(session etcdctl rest grpc random quota)
  conformance_test(oracles-${session} ${session} --oracle etcd-3.4 --member etcd-3.7)
endforeach()

# Our member beside both.
if(TARGET gatehouse-member)
  foreach(session etcdctl rest grpc random quota)
    foreach(oracle etcd-3.4 etcd-3.7)
      conformance_test(member-${session}-${oracle} ${session} --oracle ${oracle} --member $<TARGET_FILE:gatehouse-member>)
    endforeach()
  endforeach()
  # Three of ours beside three of stock. How many of them raise an alarm when the quota is reached is a race in either.
  foreach(session etcdctl rest grpc random)
    conformance_test(cluster-${session} ${session} --oracle etcd-3.7 --members 3
      --member $<TARGET_FILE:gatehouse-member> --skip lease-order)
  endforeach()
  add_test(NAME conformance/odd-values COMMAND ${GATEHOUSE_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/odd_values_test.py
    --member $<TARGET_FILE:gatehouse-member> --client $<TARGET_FILE:conformance-odd-values>)
  set_tests_properties(conformance/odd-values PROPERTIES TIMEOUT 180 LABELS conformance SKIP_RETURN_CODE 77)
  # What has no session: metrics, warnings, and directories of older releases.
  foreach(theme member_metrics slow_log old_data)
    string(REPLACE _ - name ${theme})
    add_test(NAME conformance/${name} COMMAND ${GATEHOUSE_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/${theme}_test.py
      --member $<TARGET_FILE:gatehouse-member>)
    set_tests_properties(conformance/${name} PROPERTIES TIMEOUT 180 LABELS conformance SKIP_RETURN_CODE 77)
  endforeach()
endif()

# v2_test(name arguments...): the tables of v2_keys/.
function(v2_test name)
  add_test(NAME conformance/v2-${name} COMMAND ${GATEHOUSE_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/v2_keys_test.py ${ARGN})
  set_tests_properties(conformance/v2-${name} PROPERTIES TIMEOUT 180 LABELS conformance SKIP_RETURN_CODE 77)
endfunction()
v2_test(etcd-3.4 --member etcd-3.4)
v2_test(etcd-3.4-cluster --member etcd-3.4 --members 3)
if(TARGET gatehouse-member)
  v2_test(member --member $<TARGET_FILE:gatehouse-member>)
  v2_test(cluster --member $<TARGET_FILE:gatehouse-member> --members 3)
endif()

if(NOT TARGET gatehouse-proxy)
  return()
endif()
foreach(oracle etcd-3.4 etcd-3.7)
  v2_test(proxy-${oracle} --member ${oracle} --proxy $<TARGET_FILE:gatehouse-proxy>)
endforeach()

# Against one member, against three, and against one with TLS on both sides of the proxy.
foreach(session etcdctl rest grpc)
  foreach(road "1" "3" "1;--tls")
    string(REPLACE ";--" "-" suffix "${road}")
    # Over three members of 3.4.23 revisions differ by one after a transaction with an unreadable revision in a branch, as
    # if it had been refused by the member asked and applied by the others; balancing shows that. The parts with such
    # rules run on the roads with one member.
    set(skip)
    if(road STREQUAL "3")
      set(skip --skip range-rules,bad-enums,txn-rules,watch-rules,lease-rules,lease-order,compaction-rules)
    endif()
    conformance_test(${session}-${suffix} ${session} --members ${road} --proxy $<TARGET_FILE:gatehouse-proxy> ${skip})
  endforeach()
endforeach()

# The same with our own members behind it.
if(TARGET gatehouse-member)
  set(ours --oracle etcd-3.7 --member $<TARGET_FILE:gatehouse-member> --proxy $<TARGET_FILE:gatehouse-proxy> --skip lease-order)
  foreach(session etcdctl rest grpc random)
    conformance_test(cluster-proxy-${session} ${session} --members 3 ${ours})
  endforeach()
  foreach(session etcdctl rest grpc random)
    conformance_test(cluster-mirror-${session} ${session} --members 3 ${ours} --mirror *)
  endforeach()
  add_test(NAME conformance/auth-matrix COMMAND ${GATEHOUSE_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/auth_matrix_test.py
    --member $<TARGET_FILE:gatehouse-member> --proxy $<TARGET_FILE:gatehouse-proxy>)
  set_tests_properties(conformance/auth-matrix PROPERTIES TIMEOUT 240 LABELS conformance SKIP_RETURN_CODE 77)
endif()

# With a mirror of everything, which answers in the member's place, before etcd 3.7 and before 3.4. (The proxy's REST is
# 3.4's, whatever is behind it.)
foreach(session etcdctl grpc random)
  foreach(oracle etcd-3.4 etcd-3.7)
    conformance_test(mirror-${session}-${oracle} ${session} --oracle ${oracle} --mirror * --proxy $<TARGET_FILE:gatehouse-proxy>)
  endforeach()
endforeach()
conformance_test(mirror-rest-etcd-3.4 rest --oracle etcd-3.4 --mirror * --proxy $<TARGET_FILE:gatehouse-proxy>)

# With a mirror of some of the keys: streams that watch out of it and at a member at once. A mirror before 3.4 waits for
# writes to other keys in vain, and so serves no read or watch "of now".
foreach(oracle etcd-3.4 etcd-3.7)
  conformance_test(mirror-part-grpc-${oracle} grpc --oracle ${oracle} --mirror w --proxy $<TARGET_FILE:gatehouse-proxy>)
endforeach()

# Within a namespace: nothing looks otherwise, but that a snapshot and the list of leases are refused. (Left out are overlaps in
# a transaction with deletes from a key on, which 3.4 overlooks where they have no end.)
foreach(session etcdctl rest grpc)
  conformance_test(namespace-${session} ${session} --namespace ns/ --skip txn-rules --proxy $<TARGET_FILE:gatehouse-proxy>)
endforeach()
conformance_test(namespace-mirror-grpc grpc --oracle etcd-3.7 --namespace ns/ --mirror * --skip txn-rules
  --proxy $<TARGET_FILE:gatehouse-proxy>)
