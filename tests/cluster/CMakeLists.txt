# Clusters of real members on loopback, driven by stock etcdctl. Only builds without a sanitizer have them.

if(GATEHOUSE_FUZZ OR GATEHOUSE_SANITIZE OR NOT TARGET gatehouse-member)
  return()
endif()

foreach(theme failover snapshot membership lease corruption many_keys mixed auth taken_over restart released stops backups downgrade)
  add_test(NAME cluster/${theme}
    COMMAND ${GATEHOUSE_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/${theme}_test.py --member $<TARGET_FILE:gatehouse-member>)
  set_tests_properties(cluster/${theme} PROPERTIES TIMEOUT 240 LABELS cluster SKIP_RETURN_CODE 77)
endforeach()
# It opens one archive after the other, and each release adds one.
file(GLOB archives released/*.tar.xz)
list(LENGTH archives count)
math(EXPR timeout "30 * ${count}")
set_tests_properties(cluster/released PROPERTIES TIMEOUT ${timeout})
# One case keeps all processors busy, and another counts connections, which a busy machine increases.
set_tests_properties(cluster/lease PROPERTIES RUN_SERIAL ON)

# By itself it goes on for as long as --seconds says. It begins first, beside the unit tests.
add_test(NAME cluster/mixed_for_long
  COMMAND ${GATEHOUSE_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/mixed_for_long_test.py --member $<TARGET_FILE:gatehouse-member>
          --traffic $<TARGET_FILE:conformance-odd-traffic> --seconds 600)
set_tests_properties(cluster/mixed_for_long PROPERTIES TIMEOUT 1000 COST 2000 LABELS cluster SKIP_RETURN_CODE 77)

gatehouse_script_tests(cluster --member $<TARGET_FILE:gatehouse-member>)
