# Clusters of Gatehouse and of etcd on hosts in network namespaces. Only builds without a sanitizer have them.

if(GATEHOUSE_FUZZ OR GATEHOUSE_SANITIZE OR NOT TARGET gatehousectl)
  return()
endif()

foreach(group brief names failures leases)
  add_test(NAME network/${group}
    COMMAND /usr/bin/python3 -B ${CMAKE_CURRENT_SOURCE_DIR}/scenarios_test.py --member $<TARGET_FILE:gatehouse-member>
            --proxy $<TARGET_FILE:gatehouse-proxy> --tool $<TARGET_FILE:gatehousectl> ${group})
  set_tests_properties(network/${group} PROPERTIES TIMEOUT 900 LABELS network SKIP_RETURN_CODE 77)
endforeach()
# It keeps two cores busy.
set_tests_properties(network/leases PROPERTIES RUN_SERIAL ON)
