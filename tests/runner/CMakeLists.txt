# Tests of the test runner, the lint script and the dependency check.
gatehouse_script_tests(runner)

# Tests that compare the TLS engines look for ENGINE/PROGRAM beside the program under test. Beside the static programs, the
# OpenSSL ones are those programs themselves.
set(static ${CMAKE_RUNTIME_OUTPUT_DIRECTORY}/static)
file(MAKE_DIRECTORY ${static}/openssl ${static}/mbedtls)
foreach(server gatehouse-member gatehouse-proxy)
  file(CREATE_LINK ../${server} ${static}/openssl/${server} SYMBOLIC)
  file(CREATE_LINK ../../mbedtls/${server} ${static}/mbedtls/${server} SYMBOLIC)
endforeach()
