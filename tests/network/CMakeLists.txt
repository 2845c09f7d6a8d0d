# Clusters of Gatehouse and of etcd on hosts in network namespaces. Only builds without a sanitizer have them.

if(GATEHOUSE_FUZZ OR GATEHOUSE_SANITIZE OR NOT TARGET gatehousectl)
  return()
endif()

foreach(group brief names addresses failures proxies delay leases endpoints hosts)
  add_test(NAME network/${group}
    COMMAND ${GATEHOUSE_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/scenarios_test.py --member $<TARGET_FILE:gatehouse-member>
            --proxy $<TARGET_FILE:gatehouse-proxy> --tool $<TARGET_FILE:gatehousectl> ${group})
  set_tests_properties(network/${group} PROPERTIES TIMEOUT 900 LABELS network SKIP_RETURN_CODE 77)
endforeach()
# One keeps two cores busy, and busy cores would lengthen the other's round trips.
set_tests_properties(network/leases network/delay PROPERTIES RUN_SERIAL ON)
# After an outage of nine seconds, a host may have only one second left to renew its lease.
set_tests_properties(network/hosts PROPERTIES RUN_SERIAL ON)
