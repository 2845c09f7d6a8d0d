# What is new is written as the tools want it. One build is enough for that: the one whose programs are shipped.

if(GATEHOUSE_FUZZ OR GATEHOUSE_SANITIZE OR NOT GATEHOUSE_UNITY)
  return()
endif()

find_package(Python3 REQUIRED COMPONENTS Interpreter)

foreach(what format tidy analyzer python javascript shell includes)
  add_test(NAME lint/${what}
    COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/lint.py ${what} --build ${CMAKE_BINARY_DIR})
  set_tests_properties(lint/${what} PROPERTIES TIMEOUT 1800 LABELS lint SKIP_RETURN_CODE 77)
endforeach()
# With an empty cache. Each of them uses all cores.
set_tests_properties(lint/tidy lint/analyzer PROPERTIES TIMEOUT 3000 RUN_SERIAL ON)

gatehouse_script_tests(lint)
