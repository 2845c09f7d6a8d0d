# Every library we build on, by one name each. All are Debian packages; none is downloaded here.

# require(package VARIABLE...): records the Debian package as missing unless all these results of a search are true.
set(missing_packages)
macro(require package)
  foreach(result ${ARGN})
    if(NOT ${result})
      list(APPEND missing_packages ${package})
      break()
    endif()
  endforeach()
endmacro()

find_package(Threads REQUIRED)
find_package(PkgConfig QUIET)
require(pkg-config PkgConfig_FOUND)
find_path(Protobuf_INCLUDE_DIR google/protobuf/message.h)
if(EXISTS ${Protobuf_INCLUDE_DIR}/google/protobuf/json/json.h)
  # protobuf 22 and later depend on Abseil, which only their own CMake package declares.
  find_package(Protobuf CONFIG QUIET)
  find_program(Protobuf_PROTOC_EXECUTABLE protoc)
else()
  find_package(Protobuf QUIET)
endif()
require(libprotobuf-dev Protobuf_FOUND)
require(protobuf-compiler Protobuf_PROTOC_EXECUTABLE)
find_package(ZLIB QUIET)
require(zlib1g-dev ZLIB_FOUND)
find_package(fmt QUIET)
require(libfmt-dev fmt_FOUND)
find_package(spdlog QUIET)
require(libspdlog-dev spdlog_FOUND)
find_package(yaml-cpp QUIET)
require(libyaml-cpp-dev yaml-cpp_FOUND)
find_package(prometheus-cpp QUIET)
require(prometheus-cpp-dev prometheus-cpp_FOUND)
pkg_check_modules(uv QUIET IMPORTED_TARGET libuv)
require(libuv1-dev uv_FOUND)
pkg_check_modules(nghttp2 QUIET IMPORTED_TARGET libnghttp2)
require(libnghttp2-dev nghttp2_FOUND)
pkg_check_modules(cares QUIET IMPORTED_TARGET libcares)
require(libc-ares-dev cares_FOUND)
pkg_check_modules(zstd QUIET IMPORTED_TARGET libzstd)
require(libzstd-dev zstd_FOUND)
pkg_check_modules(expat QUIET IMPORTED_TARGET expat)
require(libexpat1-dev expat_FOUND)
pkg_check_modules(nettle QUIET IMPORTED_TARGET nettle)
pkg_check_modules(hogweed QUIET IMPORTED_TARGET hogweed)
require(nettle-dev nettle_FOUND hogweed_FOUND)
find_library(JEMALLOC_LIBRARY jemalloc)
require(libjemalloc-dev JEMALLOC_LIBRARY)
# Debian puts it into a directory of its own, and other distributions do not.
find_path(MUSTACHE_HEADER_DIR mustache.hpp PATH_SUFFIXES kainjow)
require(libkainjow-mustache-dev MUSTACHE_HEADER_DIR)
find_path(RAPIDJSON_INCLUDE_DIR rapidjson/writer.h)
require(rapidjson-dev RAPIDJSON_INCLUDE_DIR)

find_path(MBEDTLS_INCLUDE_DIR mbedtls/ssl.h)
find_library(MBEDTLS_LIBRARY mbedtls)
find_library(MBEDX509_LIBRARY mbedx509)
find_library(MBEDCRYPTO_LIBRARY mbedcrypto)
require(libmbedtls-dev MBEDTLS_INCLUDE_DIR MBEDTLS_LIBRARY MBEDX509_LIBRARY MBEDCRYPTO_LIBRARY)
pkg_check_modules(openssl QUIET IMPORTED_TARGET openssl)
if(GATEHOUSE_TESTS OR GATEHOUSE_TLS STREQUAL "openssl")
  require(libssl-dev openssl_FOUND)
endif()

# Debian 13 has llhttp as a library. Debian 12 has its C sources in node-llhttp, which install-dependencies unpacks.
set(unpacked ${CMAKE_SOURCE_DIR}/build/deps/llhttp)
find_library(LLHTTP_LIBRARY llhttp)
find_path(LLHTTP_INCLUDE_DIR llhttp.h PATH_SUFFIXES llhttp PATHS /usr/share/include ${unpacked}/usr/share/include)
if(LLHTTP_LIBRARY)
  require(libllhttp-dev LLHTTP_INCLUDE_DIR)
else()
  find_path(LLHTTP_SOURCE_DIR llhttp.c PATHS /usr/share/llhttp ${unpacked}/usr/share/llhttp)
  cmake_host_system_information(RESULT codename QUERY DISTRIB_VERSION_CODENAME)
  if(codename STREQUAL "bookworm")
    require(node-llhttp LLHTTP_INCLUDE_DIR LLHTTP_SOURCE_DIR)
  else()
    require(libllhttp-dev LLHTTP_INCLUDE_DIR LLHTTP_SOURCE_DIR)
  endif()
endif()

set(installer cmake/install-dependencies)
if(GATEHOUSE_TESTS)
  string(APPEND installer " tests")
  find_package(GTest QUIET)
  require(libgtest-dev GTest_FOUND)
  if(NOT TARGET GTest::gmock)
    list(APPEND missing_packages libgmock-dev)
  endif()
  # By name, because pkg-config takes 20 s to walk through the packages of Abseil.
  find_library(GRPCPP_LIBRARY grpc++)
  find_library(GRPC_LIBRARY grpc)
  find_library(GPR_LIBRARY gpr)
  require(libgrpc++-dev GRPCPP_LIBRARY GRPC_LIBRARY GPR_LIBRARY)
  find_program(GRPC_CPP_PLUGIN grpc_cpp_plugin)
  require(protobuf-compiler-grpc GRPC_CPP_PLUGIN)
  find_path(CLI11_INCLUDE_DIR CLI/CLI.hpp)
  require(libcli11-dev CLI11_INCLUDE_DIR)
  find_package(Python3 3.15 QUIET COMPONENTS Interpreter)
  require(python3.15 Python3_FOUND)
endif()

if(missing_packages)
  list(JOIN missing_packages " " missing_packages)
  if(EXISTS /etc/debian_version)
    string(CONCAT advice "Run\n  ${installer}\nor install them yourself:\n"
                         "  sudo apt-get install --no-install-recommends ${missing_packages}\n")
  else()
    string(CONCAT advice "Install your distribution's equivalents of these Debian packages:\n  ${missing_packages}\n"
                         "The static archive needs no libraries; see docs/install.md#archive.\n")
  endif()
  message(FATAL_ERROR "Dependencies are missing. ${advice}"
                      "Then configure again. With -DGATEHOUSE_TESTS=OFF, the packages for the tests are not needed.")
endif()

# require_version(library found oldest): the oldest tested versions are those of Debian 12.
function(require_version library found oldest)
  if(found VERSION_LESS oldest)
    message(FATAL_ERROR "${library} ${found} is too old: ${oldest} or later is needed. "
                        "The static archive needs no libraries; see docs/install.md#archive.")
  endif()
endfunction()

require_version(protobuf "${Protobuf_VERSION}" 3.21)
require_version(fmt "${fmt_VERSION}" 9.1)
require_version(spdlog "${spdlog_VERSION}" 1.10)
require_version(yaml-cpp "${yaml-cpp_VERSION}" 0.7)
require_version(libuv "${uv_VERSION}" 1.44)
require_version(nghttp2 "${nghttp2_VERSION}" 1.52)
require_version(c-ares "${cares_VERSION}" 1.18)
require_version(Nettle "${nettle_VERSION}" 3.8)
if(GATEHOUSE_TLS STREQUAL "openssl")
  require_version(OpenSSL "${openssl_VERSION}" 3.0)
endif()

# mbedtls_satisfies(variable CONDITION): evaluates a preprocessor condition. The result is not cached, so that configuring
# again notices a replaced library.
function(mbedtls_satisfies variable condition)
  set(CMAKE_TRY_COMPILE_TARGET_TYPE STATIC_LIBRARY)
  try_compile(result SOURCE_FROM_CONTENT probe.c "#include <mbedtls/version.h>\n#if !(${condition})\n#error\n#endif\n"
    NO_CACHE CMAKE_FLAGS -DINCLUDE_DIRECTORIES=${MBEDTLS_INCLUDE_DIR})
  set(${variable} ${result} PARENT_SCOPE)
endfunction()

mbedtls_satisfies(MBEDTLS_IS_SUPPORTED "MBEDTLS_VERSION_NUMBER >= 0x021c0000 && MBEDTLS_VERSION_NUMBER < 0x04000000")
if(NOT MBEDTLS_IS_SUPPORTED)
  message(FATAL_ERROR "The version of mbed TLS in ${MBEDTLS_INCLUDE_DIR} is not supported. Install 2.28 or 3.6. "
                      "It signs tokens and --auto-tls certificates with either TLS engine.")
endif()
mbedtls_satisfies(MBEDTLS_HAS_THREADING "defined(MBEDTLS_THREADING_C)")
if(NOT MBEDTLS_HAS_THREADING AND GATEHOUSE_TLS STREQUAL "mbedtls")
  message(FATAL_ERROR "The mbed TLS in ${MBEDTLS_INCLUDE_DIR} was built without MBEDTLS_THREADING_C, so it cannot be the "
                      "TLS engine. Configure with -DGATEHOUSE_TLS=openssl, or install a build that has this option.")
endif()

# What servers allocate with: a sixth less CPU a put, a quarter less a list of 1,000 keys than with
# glibc's. Sanitizers bring their own.
add_library(server_allocator INTERFACE)
if(NOT GATEHOUSE_SANITIZE AND NOT GATEHOUSE_FUZZ)
  target_link_libraries(server_allocator INTERFACE ${JEMALLOC_LIBRARY})
  # In the program itself: nothing of ours refers to it, so the linker would not take it from a library.
  target_sources(server_allocator INTERFACE ${CMAKE_SOURCE_DIR}/common/base/allocator_options.cc)
endif()

add_library(mbedtls INTERFACE)
target_include_directories(mbedtls SYSTEM INTERFACE ${MBEDTLS_INCLUDE_DIR})
target_link_libraries(mbedtls INTERFACE ${MBEDTLS_LIBRARY} ${MBEDX509_LIBRARY} ${MBEDCRYPTO_LIBRARY})

if(NOT TARGET yaml-cpp)  # renamed in 0.8
  add_library(yaml-cpp ALIAS yaml-cpp::yaml-cpp)
endif()

add_library(mustache INTERFACE)
target_include_directories(mustache SYSTEM INTERFACE ${MUSTACHE_HEADER_DIR})

add_library(rapidjson INTERFACE)
target_include_directories(rapidjson SYSTEM INTERFACE ${RAPIDJSON_INCLUDE_DIR})

if(LLHTTP_LIBRARY)
  add_library(llhttp INTERFACE)
  target_link_libraries(llhttp INTERFACE ${LLHTTP_LIBRARY})
  target_include_directories(llhttp SYSTEM INTERFACE ${LLHTTP_INCLUDE_DIR})
else()
  add_library(llhttp STATIC ${LLHTTP_SOURCE_DIR}/api.c ${LLHTTP_SOURCE_DIR}/http.c ${LLHTTP_SOURCE_DIR}/llhttp.c)
  target_include_directories(llhttp SYSTEM PUBLIC ${LLHTTP_INCLUDE_DIR})
  # llhttp 8 takes a stray byte for the LF after a chunk size unless told not to; 9 never does.
  target_compile_definitions(llhttp PUBLIC LLHTTP_STRICT_MODE=1)
  target_compile_options(llhttp PRIVATE -O2 -w)
endif()

if(GATEHOUSE_TESTS)
  include(GoogleTest)
  # gRPC C++ is an independent peer in tests, and in no program.
  add_library(grpcpp INTERFACE)
  target_link_libraries(grpcpp INTERFACE ${GRPCPP_LIBRARY} ${GRPC_LIBRARY} ${GPR_LIBRARY})
  # Its headers use some of Abseil, which only GNU ld finds through the libraries above.
  target_link_options(grpcpp INTERFACE -fuse-ld=bfd LINKER:--copy-dt-needed-entries)
  # Debian 12's Abseil includes <ciso646>, which warns that it is obsolete.
  target_compile_options(grpcpp INTERFACE -Wno-cpp)
  if(Protobuf_VERSION VERSION_GREATER_EQUAL 4)
    # Otherwise its mutexes call a function that a release build of a recent Abseil may not export.
    target_compile_definitions(grpcpp INTERFACE NDEBUG)
  endif()
  add_library(cli11 INTERFACE)
  target_include_directories(cli11 SYSTEM INTERFACE ${CLI11_INCLUDE_DIR})
endif()
