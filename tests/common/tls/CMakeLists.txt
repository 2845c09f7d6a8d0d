gatehouse_library(tls_test_certificates SOURCES test_certificates.cc
  DEPS common_tls
  PRIVATE_DEPS mbedtls)
if(GATEHOUSE_FUZZ)
  return()
endif()

# The same tests are linked with each engine.
set(sources interop_test.cc names_test.cc options_test.cc reloading_context_test.cc self_signed_test.cc session_test.cc
            seen_certificates_test.cc verification_test.cc web_signature_test.cc)
if(TARGET common_tls_mbedtls)
  gatehouse_test(test_common_tls SOURCES ${sources} DEPS tls_test_certificates mbedtls FILTER "-*WithOpenSslEngine")
  set_target_properties(test_common_tls PROPERTIES GATEHOUSE_TLS mbedtls)
  set(sources $<TARGET_OBJECTS:test_common_tls>)
endif()

if(TARGET common_tls_openssl)
  gatehouse_test(test_common_tls_openssl SOURCES ${sources} DEPS tls_test_certificates mbedtls)
  set_target_properties(test_common_tls_openssl PROPERTIES GATEHOUSE_TLS openssl LINKER_LANGUAGE CXX)
endif()
