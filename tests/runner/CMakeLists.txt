# Tests of the test runner, the lint script and the dependency check.
gatehouse_script_tests(runner)
# Only a build like the release preset has all tests of CI.
set_property(TEST runner/selection APPEND PROPERTY ENVIRONMENT GATEHOUSE_BUILD=${CMAKE_BINARY_DIR})
if(GATEHOUSE_FUZZ OR GATEHOUSE_SANITIZE OR NOT GATEHOUSE_UNITY)
  set_tests_properties(runner/selection PROPERTIES DISABLED ON)
endif()

# Tests that compare the TLS engines look for ENGINE/PROGRAM beside the program under test. Beside the static programs, the
# OpenSSL ones are those programs themselves.
set(static ${CMAKE_RUNTIME_OUTPUT_DIRECTORY}/static)
file(MAKE_DIRECTORY ${static}/openssl ${static}/mbedtls)
foreach(server gatehouse-member gatehouse-proxy)
  file(CREATE_LINK ../${server} ${static}/openssl/${server} SYMBOLIC)
  file(CREATE_LINK ../../mbedtls/${server} ${static}/mbedtls/${server} SYMBOLIC)
endforeach()
