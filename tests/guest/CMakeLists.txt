# The packages and the image in Debian guests under qemu.

if(GATEHOUSE_FUZZ OR GATEHOUSE_SANITIZE OR NOT TARGET gatehousectl)
  return()
endif()

add_test(NAME guest/debian
  COMMAND ${GATEHOUSE_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/debian_test.py --build ${CMAKE_BINARY_DIR}
          --static-member $<TARGET_FILE:gatehouse-member-static>)
set_tests_properties(guest/debian PROPERTIES TIMEOUT 6000 RUN_SERIAL ON LABELS guest SKIP_RETURN_CODE 77)
