# The page at /ui in headless Chromium. Only builds without a sanitizer have it.

if(GATEHOUSE_FUZZ OR GATEHOUSE_SANITIZE OR NOT TARGET gatehouse-proxy OR NOT TARGET gatehouse-member)
  return()
endif()

add_test(NAME ui/chromium
  COMMAND ${GATEHOUSE_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/ui_test.py
          --member $<TARGET_FILE:gatehouse-member> --proxy $<TARGET_FILE:gatehouse-proxy>)
# It measures how soon a leader change is seen.
set_tests_properties(ui/chromium PROPERTIES TIMEOUT 300 LABELS ui SKIP_RETURN_CODE 77 RUN_SERIAL ON)

foreach(name banners figures header hosts keys network scale verdict)
  add_test(NAME ui/${name}
    COMMAND ${GATEHOUSE_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/${name}_test.py
            --member $<TARGET_FILE:gatehouse-member> --proxy $<TARGET_FILE:gatehouse-proxy>)
  set_tests_properties(ui/${name} PROPERTIES TIMEOUT 600 LABELS ui SKIP_RETURN_CODE 77)
endforeach()

foreach(name event_source origins)
  add_test(NAME ui/${name}
    COMMAND ${GATEHOUSE_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/${name}_test.py --proxy $<TARGET_FILE:gatehouse-proxy>)
  set_tests_properties(ui/${name} PROPERTIES TIMEOUT 300 LABELS ui SKIP_RETURN_CODE 77
    ENVIRONMENT GATEHOUSE_MEMBER=$<TARGET_FILE:gatehouse-member>)
endforeach()
