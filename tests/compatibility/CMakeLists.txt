# Comparisons with the previous release. Only builds without a sanitizer have them.

if(GATEHOUSE_FUZZ OR GATEHOUSE_SANITIZE)
  return()
endif()

set(current --current $<TARGET_FILE_DIR:gatehouse-member>)
foreach(part flags routes metrics rolling)
  set(${part}_arguments ${current})
endforeach()

foreach(part differences flags routes metrics recording rolling)
  add_test(NAME compatibility/${part}
    COMMAND ${GATEHOUSE_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/${part}_test.py ${${part}_arguments})
  set_tests_properties(compatibility/${part} PROPERTIES TIMEOUT 600 LABELS compatibility SKIP_RETURN_CODE 77)
endforeach()
