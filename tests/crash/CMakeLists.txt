# Crashes of real processes: kill -9 under load, torn and flipped files, a full disk, a failing fsync. Builds with a
# sanitizer have only sanitized_test.py.

gatehouse_library(crash_ledger SOURCES ledger.cc)
gatehouse_test(crash_ledger_test SOURCES ledger_test.cc DEPS crash_ledger LABELS crash)

# sanitized_test(name rounds LAUNCHER...)
function(sanitized_test name rounds)
  add_test(NAME ${name} COMMAND ${ARGN} ${GATEHOUSE_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/sanitized_test.py --rounds ${rounds}
    --member $<TARGET_FILE:gatehouse-member> --proxy $<TARGET_FILE:gatehouse-proxy>)
  math(EXPR timeout "300 + 120 * ${rounds}")
  set_tests_properties(${name} PROPERTIES TIMEOUT ${timeout} LABELS crash SKIP_RETURN_CODE 77)
endfunction()

if(GATEHOUSE_SANITIZE STREQUAL "thread")
  sanitized_test(tsan/cluster 10 setarch -R)  # tests/tsan explains setarch
elseif(GATEHOUSE_SANITIZE)
  sanitized_test(asan/cluster 1)
  sanitized_test(asan/cluster-soak 10)
endif()

if(GATEHOUSE_FUZZ OR GATEHOUSE_SANITIZE)
  return()
endif()

add_executable(crash-client crash_client.cc)
target_include_directories(crash-client PRIVATE ${CMAKE_SOURCE_DIR})
target_link_libraries(crash-client PRIVATE crash_ledger proto_etcd_grpc Threads::Threads gatehouse_warnings)

# Loaded into the member by LD_PRELOAD: makes fsync and fdatasync fail when told to.
add_library(failing-fsync MODULE failing_fsync.c)
target_link_libraries(failing-fsync PRIVATE ${CMAKE_DL_LIBS})

# crash_test(name member timeout arguments...)
function(crash_test name member timeout)
  string(REGEX REPLACE "-.*" "" script ${name})
  add_test(NAME crash/${name}
    COMMAND ${GATEHOUSE_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/${script}_test.py --member ${member}
            --client $<TARGET_FILE:crash-client> --failing-fsync $<TARGET_FILE:failing-fsync> ${ARGN})
  set_tests_properties(crash/${name} PROPERTIES TIMEOUT ${timeout} LABELS crash SKIP_RETURN_CODE 77)
endfunction()

# Stock etcd passes as well: what is wrong with the test shows there, and briefly.
crash_test(kill-oracle etcd-3.4 120 --rounds 15)
if(TARGET gatehouse-member)
  crash_test(kill $<TARGET_FILE:gatehouse-member> 300 --rounds 300 --seconds 150)
  crash_test(kill-few-writers $<TARGET_FILE:gatehouse-member> 300 --rounds 100 --seconds 60 --writers 2)
  crash_test(kill-short $<TARGET_FILE:gatehouse-member> 120 --rounds 30 --seconds 15)
  crash_test(files $<TARGET_FILE:gatehouse-member> 180)
  crash_test(disk $<TARGET_FILE:gatehouse-member> 180)
  crash_test(stall $<TARGET_FILE:gatehouse-member> 240 --proxy $<TARGET_FILE:gatehouse-proxy>)
  set_tests_properties(crash/stall PROPERTIES RUN_SERIAL ON)  # it measures pauses
endif()

# Clusters in network namespaces, with Go's client and checker; skipped where either cannot be had. --rounds makes them
# long.
set(proxy)
set(all_faults kill links pause rolling)
if(TARGET gatehouse-proxy)
  set(proxy --proxy $<TARGET_FILE:gatehouse-proxy>)
  list(APPEND all_faults proxies)
endif()
function(cluster_test name member)
  add_test(NAME crash/cluster-${name}
    COMMAND ${GATEHOUSE_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/cluster_test.py --member ${member} ${proxy} ${ARGN})
  set_tests_properties(crash/cluster-${name} PROPERTIES TIMEOUT 180 LABELS crash SKIP_RETURN_CODE 77)
endfunction()

cluster_test(oracle etcd-3.4 --faults all --seconds 8)
if(TARGET gatehouse-member)
  foreach(faults ${all_faults})
    cluster_test(${faults} $<TARGET_FILE:gatehouse-member> --faults ${faults} --seconds 20)
  endforeach()
  # The clock counts: nothing else runs meanwhile.
  add_test(NAME crash/failover COMMAND ${GATEHOUSE_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/failover.py
    --member $<TARGET_FILE:gatehouse-member> --times 7 --limit 1.2)
  set_tests_properties(crash/failover PROPERTIES TIMEOUT 120 LABELS crash RUN_SERIAL ON SKIP_RETURN_CODE 77)
  cluster_test(five $<TARGET_FILE:gatehouse-member> --faults all --members 5 --seconds 25)
endif()
