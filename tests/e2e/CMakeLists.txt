# End-to-end tests: the proxy as users run it, real processes on loopback, one Python program for each theme. Only builds
# without a sanitizer have them.

if(GATEHOUSE_FUZZ OR GATEHOUSE_SANITIZE OR NOT TARGET gatehouse-proxy)
  return()
endif()

foreach(theme tls lifecycle first_minute discovery_guide killed_members bad_input slow_clients metrics discovery gateway namespace registration)
  add_test(NAME e2e/${theme}
    COMMAND ${GATEHOUSE_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/${theme}_test.py --proxy $<TARGET_FILE:gatehouse-proxy>)
  set_tests_properties(e2e/${theme} PROPERTIES TIMEOUT 240 LABELS e2e SKIP_RETURN_CODE 77)
endforeach()
foreach(theme
    grpc_proxy_cache grpc_proxy_faults mirror_auth mirror_consistency client_limits range_stream serializable_ordering routes)
  add_test(NAME e2e/${theme}
    COMMAND ${GATEHOUSE_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/${theme}_test.py --proxy $<TARGET_FILE:gatehouse-proxy>)
  set_tests_properties(e2e/${theme} PROPERTIES TIMEOUT 300 LABELS e2e SKIP_RETURN_CODE 77)
endforeach()
# Ten thousand connections, and deadlines that are measured.
set_tests_properties(e2e/slow_clients PROPERTIES RUN_SERIAL ON)

if(TARGET gatehouse-member)
  foreach(theme tracing debug_pages watch_get compaction balancing mirrors_by_use gone_clients
      frozen_members mirror_truth strangers local_services certificate_users odd_requests renewal memory)
    add_test(NAME e2e/${theme}
      COMMAND ${GATEHOUSE_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/${theme}_test.py --proxy $<TARGET_FILE:gatehouse-proxy>)
  endforeach()
  add_test(NAME e2e/peers COMMAND ${GATEHOUSE_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/peers_test.py)
  add_test(NAME e2e/in_place COMMAND ${GATEHOUSE_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/in_place_test.py
           --proxy $<TARGET_FILE:gatehouse-proxy>)
  add_test(NAME e2e/deadlines COMMAND ${GATEHOUSE_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/deadlines_test.py
           --proxy $<TARGET_FILE:gatehouse-proxy>)
  add_test(NAME e2e/rolling COMMAND ${GATEHOUSE_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/rolling_test.py
           --proxy $<TARGET_FILE:gatehouse-proxy>)
  set_tests_properties(e2e/discovery e2e/mirror_auth PROPERTIES ENVIRONMENT GATEHOUSE_MEMBER=$<TARGET_FILE:gatehouse-member>)
  add_executable(dns_query dns_query.cc)
  set_target_properties(dns_query PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests)
  target_link_libraries(dns_query PRIVATE PkgConfig::cares common_base gatehouse_warnings)
  add_test(NAME e2e/dns COMMAND ${GATEHOUSE_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/dns_test.py
           --proxy $<TARGET_FILE:gatehouse-proxy>)
  set_tests_properties(e2e/dns PROPERTIES TIMEOUT 240 LABELS e2e SKIP_RETURN_CODE 77
    ENVIRONMENT "GATEHOUSE_MEMBER=$<TARGET_FILE:gatehouse-member>;GATEHOUSE_DNS_QUERY=$<TARGET_FILE:dns_query>")
  set_tests_properties(e2e/peers e2e/in_place e2e/deadlines e2e/rolling e2e/tracing e2e/debug_pages e2e/watch_get
    e2e/compaction e2e/balancing e2e/mirrors_by_use e2e/gone_clients e2e/frozen_members
    e2e/mirror_truth e2e/strangers e2e/local_services e2e/odd_requests
    e2e/certificate_users e2e/renewal e2e/memory PROPERTIES TIMEOUT 240 LABELS e2e SKIP_RETURN_CODE 77
    ENVIRONMENT GATEHOUSE_MEMBER=$<TARGET_FILE:gatehouse-member>)
  set_tests_properties(e2e/strangers e2e/local_services PROPERTIES
    ENVIRONMENT "GATEHOUSE_MEMBER=$<TARGET_FILE:gatehouse-member>;GATEHOUSECTL=$<TARGET_FILE:gatehousectl>")
endif()

gatehouse_script_tests(e2e --proxy $<TARGET_FILE:gatehouse-proxy>)
# These saturate the machine, and a client that gets no CPU counts as paused.
foreach(name e2e/client_memory e2e/heavy_requests)
  if(TEST ${name})
    set_tests_properties(${name} PROPERTIES RUN_SERIAL ON TIMEOUT 900)
  endif()
endforeach()

if(TEST e2e/heavy_requests)
  set_property(TEST e2e/heavy_requests APPEND PROPERTY ENVIRONMENT GATEHOUSE_SLOW_SYNC=$<TARGET_FILE:slow_sync>)
endif()

if(TEST e2e/machine_sizes)
  add_library(large_host MODULE large_host.cc)
  set_target_properties(large_host PROPERTIES LIBRARY_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests CXX_VISIBILITY_PRESET default)
  set_property(TEST e2e/machine_sizes APPEND PROPERTY ENVIRONMENT GATEHOUSE_LARGE_HOST=$<TARGET_FILE:large_host>)
  add_executable(allocator_threads allocator_threads.cc)
  target_link_libraries(allocator_threads PRIVATE server_allocator Threads::Threads)
  set_target_properties(allocator_threads PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests)
  set_property(TEST e2e/machine_sizes APPEND PROPERTY ENVIRONMENT GATEHOUSE_ALLOCATOR_THREADS=$<TARGET_FILE:allocator_threads>)
endif()

if(TEST e2e/stolen_host)
  set_tests_properties(e2e/stolen_host e2e/released_setups e2e/setup e2e/setup_groups e2e/openapi PROPERTIES TIMEOUT 900)
endif()

if(TEST e2e/watch_resume)
  add_test(NAME e2e/watch_resume-soak
    COMMAND ${GATEHOUSE_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/watch_resume_test.py --proxy $<TARGET_FILE:gatehouse-proxy>)
  set_tests_properties(e2e/watch_resume-soak PROPERTIES TIMEOUT 900 LABELS e2e SKIP_RETURN_CODE 77
    ENVIRONMENT "GATEHOUSE_MEMBER=$<TARGET_FILE:gatehouse-member>;GATEHOUSE_ROUNDS=12")
endif()

if(TEST e2e/certificate_waits)
  add_test(NAME e2e/certificate_waits-soak
    COMMAND ${GATEHOUSE_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/certificate_waits_test.py --proxy $<TARGET_FILE:gatehouse-proxy>
            Expiry.outlast_the_token)
  set_tests_properties(e2e/certificate_waits-soak PROPERTIES TIMEOUT 900 LABELS e2e SKIP_RETURN_CODE 77
    ENVIRONMENT GATEHOUSE_MEMBER=$<TARGET_FILE:gatehouse-member>)
endif()
