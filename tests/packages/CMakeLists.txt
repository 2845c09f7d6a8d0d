# The packages, the Kubernetes manifests, and the quickstart on a machine that has nothing. Only builds without a sanitizer have them.

if(GATEHOUSE_FUZZ OR GATEHOUSE_SANITIZE OR NOT TARGET gatehouse-proxy OR NOT TARGET gatehouse-member)
  return()
endif()

# What is packed has to be there.
add_custom_target(packed-programs ALL)
add_dependencies(packed-programs programs)

add_test(NAME packages/deb
  COMMAND ${GATEHOUSE_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/packages_test.py --build ${CMAKE_BINARY_DIR})
add_test(NAME packages/manuals
  COMMAND ${GATEHOUSE_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/manuals_test.py
          $<TARGET_FILE_DIR:gatehouse-manuals>/man8 $<TARGET_FILE:gatehouse-member> $<TARGET_FILE:gatehouse-proxy>)
set_tests_properties(packages/deb packages/manuals PROPERTIES TIMEOUT 400 LABELS packages SKIP_RETURN_CODE 77)

if(CMAKE_BUILD_TYPE STREQUAL "Release" AND CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  # tests/run substitutes the static programs for the first three.
  add_test(NAME hardening COMMAND ${GATEHOUSE_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/hardening_test.py
    $<TARGET_FILE:gatehouse-member> $<TARGET_FILE:gatehouse-proxy> $<TARGET_FILE:gatehousectl> $<TARGET_FILE:gatehouse-bench>)
endif()

set(static_programs GATEHOUSE_MEMBER=$<TARGET_FILE:gatehouse-member-static> GATEHOUSE_PROXY=$<TARGET_FILE:gatehouse-proxy-static>
                    GATEHOUSECTL=$<TARGET_FILE:gatehousectl-static>)
foreach(name archive release kubeadm kubernetes chart chart_procedures compose arm64 source_install toolchain)
  add_test(NAME packages/${name} COMMAND ${GATEHOUSE_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/${name}_test.py)
  set_tests_properties(packages/${name} PROPERTIES TIMEOUT 900 LABELS packages SKIP_RETURN_CODE 77)
endforeach()
set_tests_properties(packages/archive packages/release packages/kubeadm packages/kubernetes packages/chart packages/compose
  packages/chart_procedures packages/arm64 PROPERTIES ENVIRONMENT "${static_programs}")
set_tests_properties(packages/chart packages/chart_procedures PROPERTIES TIMEOUT 1800)
set_tests_properties(packages/arm64 packages/source_install PROPERTIES TIMEOUT 5400 RESOURCE_LOCK compiler)

# Each of these compiles the tree.
set(quickstart ${GATEHOUSE_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/quickstart_test.py)
add_test(NAME packages/quickstart-bookworm COMMAND ${quickstart} bookworm)
add_test(NAME packages/quickstart-trixie COMMAND ${quickstart} trixie --sudo --tests)
add_test(NAME packages/current_libraries COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/current_libraries)
set_tests_properties(packages/quickstart-bookworm packages/quickstart-trixie packages/current_libraries
  PROPERTIES TIMEOUT 7200 RESOURCE_LOCK compiler LABELS packages SKIP_RETURN_CODE 77)
