# Dashboards and rules: as files, and asked of a real Prometheus that watches real members and a proxy. Only builds
# without a sanitizer have them.

if(GATEHOUSE_FUZZ OR GATEHOUSE_SANITIZE OR NOT TARGET gatehouse-proxy OR NOT TARGET gatehouse-member)
  return()
endif()

foreach(name rules schema states shipping prometheus overview)
  add_test(NAME dashboards/${name}
    COMMAND ${GATEHOUSE_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/${name}_test.py
            --member $<TARGET_FILE:gatehouse-member> --proxy $<TARGET_FILE:gatehouse-proxy>)
  set_tests_properties(dashboards/${name} PROPERTIES TIMEOUT 240 LABELS dashboards SKIP_RETURN_CODE 77)
endforeach()

add_test(NAME dashboards/deployments
  COMMAND ${GATEHOUSE_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/deployments_test.py
          --member $<TARGET_FILE:gatehouse-member> --proxy $<TARGET_FILE:gatehouse-proxy>)
set_tests_properties(dashboards/deployments PROPERTIES TIMEOUT 1800 LABELS dashboards SKIP_RETURN_CODE 77)

add_test(NAME dashboards/production-soak
  COMMAND ${GATEHOUSE_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/production_test.py --proxy $<TARGET_FILE:gatehouse-proxy>)
set_tests_properties(dashboards/production-soak PROPERTIES TIMEOUT 1200 LABELS dashboards SKIP_RETURN_CODE 77 RUN_SERIAL ON
  ENVIRONMENT "GATEHOUSE_MEMBER=$<TARGET_FILE:gatehouse-member>;GATEHOUSECTL=$<TARGET_FILE:gatehousectl>")
