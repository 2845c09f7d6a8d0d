# What both engines share. Either build uses mbed TLS for --auto-tls certificates and, apart from ECDSA, for web tokens.
gatehouse_library(common_tls_shared COLD
  SOURCES certificate_writer.cc cipher_suites.cc context.cc credentials.cc error_text.cc faults.cc files.cc names.cc
          random.cc reloading_context.cc revocations.cc self_signed.cc session.cc trust.cc verifier.cc key_ring.cc
          seen_certificates.cc web_signature.cc
  DEPS common_base
  PRIVATE_DEPS common_codec common_env mbedtls PkgConfig::hogweed)

# An engine and the shared code call each other, so each engine's archive includes the shared objects.
function(gatehouse_tls_engine engine library)
  list(TRANSFORM ARGN PREPEND ${engine}/ OUTPUT_VARIABLE sources)
  gatehouse_library(common_tls_${engine} COLD SOURCES ${sources}
    DEPS common_base
    PRIVATE_DEPS common_codec common_env mbedtls PkgConfig::hogweed ${library})
  target_sources(common_tls_${engine} PRIVATE $<TARGET_OBJECTS:common_tls_shared>)
  add_dependencies(common_tls_${engine} common_tls_shared)
endfunction()

if(MBEDTLS_HAS_THREADING)
  gatehouse_tls_engine(mbedtls mbedtls certificates.cc config.cc der.cc ecdsa_key.cc revocation_list.cc session.cc)
endif()
if(TARGET PkgConfig::openssl)
  gatehouse_tls_engine(openssl PkgConfig::openssl certificates.cc config.cc ecdsa_key.cc path.cc session.cc)
endif()
if(NOT GATEHOUSE_TLS MATCHES "^(mbedtls|openssl)$" OR NOT TARGET common_tls_${GATEHOUSE_TLS})
  message(FATAL_ERROR "GATEHOUSE_TLS is \"${GATEHOUSE_TLS}\": use mbedtls, or openssl with libssl-dev installed")
endif()

# The engine is chosen when an executable is linked: by its property GATEHOUSE_TLS, or else by the option of that name.
add_library(common_tls INTERFACE)
set(chosen $<TARGET_PROPERTY:GATEHOUSE_TLS>)
target_link_libraries(common_tls INTERFACE common_tls_$<IF:$<BOOL:${chosen}>,${chosen},${GATEHOUSE_TLS}>)

# gatehouse_server(name SOURCES ... DEPS ... COMPONENT ...): a gatehouse_program that is linked once per engine.
#   bin/NAME          has the configured engine; `cmake --install` installs this one
#   bin/ENGINE/NAME   is built by the target NAME-ENGINE; the package of COMPONENT has the one with OpenSSL
function(gatehouse_server name)
  cmake_parse_arguments(arg "" "COMPONENT" "SOURCES;DEPS" ${ARGN})
  gatehouse_program(${name} SOURCES ${arg_SOURCES} DEPS ${arg_DEPS} COMPONENT unpackaged)
  if(GATEHOUSE_SANITIZE OR GATEHOUSE_FUZZ)
    return()
  endif()
  foreach(engine mbedtls openssl)
    set(directory ${CMAKE_RUNTIME_OUTPUT_DIRECTORY}/${engine})
    set(variant ${name}-${engine})
    if(engine STREQUAL GATEHOUSE_TLS)
      file(MAKE_DIRECTORY ${directory})
      file(CREATE_LINK ../${name} ${directory}/${name} SYMBOLIC)
      add_custom_target(${variant} DEPENDS ${name})
      set(variant ${name})
    elseif(TARGET common_tls_${engine})
      if(IS_SYMLINK ${directory}/${name})  # GATEHOUSE_TLS has changed
        file(REMOVE ${directory}/${name})
      endif()
      add_executable(${variant})
      target_link_libraries(${variant} PRIVATE ${name}-main ${arg_DEPS})
      target_link_options(${variant} PRIVATE ${GATEHOUSE_OWN_RUNTIME})
      set_target_properties(${variant} PROPERTIES
        GATEHOUSE_TLS ${engine} OUTPUT_NAME ${name} RUNTIME_OUTPUT_DIRECTORY ${directory})
      set_property(GLOBAL APPEND PROPERTY GATEHOUSE_PROGRAMS ${variant})
    endif()
    if(engine STREQUAL "openssl" AND TARGET ${variant})
      install(TARGETS ${variant} RUNTIME COMPONENT ${arg_COMPONENT} EXCLUDE_FROM_ALL)
    endif()
  endforeach()
endfunction()
