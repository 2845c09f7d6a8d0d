# Both libraries that can run the sessions pass the same tests.
set(sources interop_test.cc names_test.cc options_test.cc reloading_context_test.cc self_signed_test.cc session_test.cc
            verification_test.cc)

gatehouse_library(tls_test_certificates_mbedtls SOURCES test_certificates.cc
  DEPS common_tls_mbedtls
  PRIVATE_DEPS mbedtls)
gatehouse_test(test_common_tls SOURCES ${sources} record_cipher_test.cc
  DEPS common_codec common_tls_mbedtls tls_test_certificates_mbedtls mbedtls)

if(TARGET common_tls_openssl)
  gatehouse_library(tls_test_certificates_openssl SOURCES test_certificates.cc
    DEPS common_tls_openssl
    PRIVATE_DEPS mbedtls)
  gatehouse_test(test_common_tls_openssl SOURCES ${sources} DEPS common_tls_openssl tls_test_certificates_openssl mbedtls)
  if(TARGET test_common_tls_openssl)
    target_compile_definitions(test_common_tls_openssl PRIVATE GATEHOUSE_TLS_OPENSSL=1)
  endif()
endif()

add_library(tls_test_certificates ALIAS tls_test_certificates_${GATEHOUSE_TLS})
