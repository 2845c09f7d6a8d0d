gatehouse_fuzz(fuzz_tls_session
  SOURCES session_fuzz.cc
  DEPS common_tls tls_test_certificates)

gatehouse_fuzz(fuzz_tls_certificate
  SOURCES certificate_fuzz.cc
  DEPS common_tls
  CORPUS ${CMAKE_CURRENT_SOURCE_DIR}/corpus/certificate)
