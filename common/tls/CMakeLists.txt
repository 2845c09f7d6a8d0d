set(sources
    certificate_writer.cc
    cipher_suites.cc
    context.cc
    credentials.cc
    error_text.cc
    faults.cc
    files.cc
    names.cc
    random.cc
    reloading_context.cc
    self_signed.cc
    session.cc
    unread.cc
    verifier.cc
    web_signature.cc)

# common_tls_mbedtls, common_tls_openssl: the same but for the library that runs the sessions. A program has one of them,
# by the name common_tls.
gatehouse_library(common_tls_mbedtls
  SOURCES ${sources} record_cipher.cc session_mbedtls.cc traffic_secrets.cc
  DEPS common_base
  PRIVATE_DEPS common_codec mbedtls PkgConfig::hogweed PkgConfig::nettle)
if(TARGET PkgConfig::openssl)
  gatehouse_library(common_tls_openssl SOURCES ${sources} session_openssl.cc
    DEPS common_base
    PRIVATE_DEPS common_codec mbedtls PkgConfig::hogweed PkgConfig::openssl)
  target_compile_definitions(common_tls_openssl PRIVATE GATEHOUSE_TLS_OPENSSL=1)
endif()
add_library(common_tls ALIAS common_tls_${GATEHOUSE_TLS})
