# Every library we build on, by one name each. All are Debian packages (tests/run installs them); none is downloaded here.

find_package(Threads REQUIRED)
find_package(PkgConfig REQUIRED)
find_package(Protobuf REQUIRED)
find_package(ZLIB REQUIRED)
find_package(fmt REQUIRED)
find_package(spdlog REQUIRED)
find_package(yaml-cpp REQUIRED)
find_package(prometheus-cpp REQUIRED)
pkg_check_modules(uv REQUIRED IMPORTED_TARGET libuv)
pkg_check_modules(nghttp2 REQUIRED IMPORTED_TARGET libnghttp2)
pkg_check_modules(cares REQUIRED IMPORTED_TARGET libcares)
pkg_check_modules(nettle REQUIRED IMPORTED_TARGET nettle)
pkg_check_modules(hogweed REQUIRED IMPORTED_TARGET hogweed)

# TLS of the operators' tool, which must reach servers of every kind. In the servers only with GATEHOUSE_TLS=openssl.
pkg_check_modules(openssl IMPORTED_TARGET openssl)

# gRPC C++ is an independent peer in tests, and in no program.
# (By name and not by pkg-config, which walks through a hundred packages of Abseil for it: 20 s.)
find_library(GRPCPP_LIBRARY grpc++)
find_library(GRPC_LIBRARY grpc)
find_library(GPR_LIBRARY gpr)
if(GRPCPP_LIBRARY AND GRPC_LIBRARY AND GPR_LIBRARY)
  add_library(grpcpp INTERFACE)
  target_link_libraries(grpcpp INTERFACE ${GRPCPP_LIBRARY} ${GRPC_LIBRARY} ${GPR_LIBRARY})
  # Its headers use some of Abseil, which the linker finds through the libraries above.
  target_link_options(grpcpp INTERFACE LINKER:--copy-dt-needed-entries)
elseif(GATEHOUSE_TESTS)
  message(FATAL_ERROR "grpc++ is not there (libgrpc++-dev): the tests need it")
endif()

# What servers allocate with: a sixth less CPU a put, a quarter less a list of 1,000 keys than with
# glibc's. Sanitizers bring their own.
find_library(JEMALLOC_LIBRARY jemalloc REQUIRED)
add_library(server_allocator INTERFACE)
if(NOT GATEHOUSE_SANITIZE AND NOT GATEHOUSE_FUZZ)
  target_link_libraries(server_allocator INTERFACE ${JEMALLOC_LIBRARY})
  # In the program itself: nothing of ours refers to it, so the linker would not take it from a library.
  target_sources(server_allocator INTERFACE ${CMAKE_SOURCE_DIR}/common/base/allocator_options.cc)
endif()

find_path(MBEDTLS_INCLUDE_DIR mbedtls/ssl.h REQUIRED)
find_library(MBEDTLS_LIBRARY mbedtls REQUIRED)
find_library(MBEDX509_LIBRARY mbedx509 REQUIRED)
find_library(MBEDCRYPTO_LIBRARY mbedcrypto REQUIRED)
add_library(mbedtls INTERFACE)
target_include_directories(mbedtls SYSTEM INTERFACE ${MBEDTLS_INCLUDE_DIR})
target_link_libraries(mbedtls INTERFACE ${MBEDTLS_LIBRARY} ${MBEDX509_LIBRARY} ${MBEDCRYPTO_LIBRARY})

find_path(MUSTACHE_INCLUDE_DIR kainjow/mustache.hpp REQUIRED)
add_library(mustache INTERFACE)
target_include_directories(mustache SYSTEM INTERFACE ${MUSTACHE_INCLUDE_DIR})

find_path(RAPIDJSON_INCLUDE_DIR rapidjson/writer.h REQUIRED)
add_library(rapidjson INTERFACE)
target_include_directories(rapidjson SYSTEM INTERFACE ${RAPIDJSON_INCLUDE_DIR})

# llhttp: a library where the distribution has one (libllhttp-dev), else the C sources that node-llhttp installs.
find_library(LLHTTP_LIBRARY llhttp)
find_path(LLHTTP_INCLUDE_DIR llhttp.h PATH_SUFFIXES llhttp PATHS /usr/share/include REQUIRED)
if(LLHTTP_LIBRARY)
  add_library(llhttp INTERFACE)
  target_link_libraries(llhttp INTERFACE ${LLHTTP_LIBRARY})
  target_include_directories(llhttp SYSTEM INTERFACE ${LLHTTP_INCLUDE_DIR})
else()
  find_path(LLHTTP_SOURCE_DIR llhttp.c PATHS /usr/share/llhttp REQUIRED)
  add_library(llhttp STATIC ${LLHTTP_SOURCE_DIR}/api.c ${LLHTTP_SOURCE_DIR}/http.c ${LLHTTP_SOURCE_DIR}/llhttp.c)
  target_include_directories(llhttp SYSTEM PUBLIC ${LLHTTP_INCLUDE_DIR})
  # llhttp 8 takes a stray byte for the LF after a chunk size unless told not to; 9 never does.
  target_compile_definitions(llhttp PUBLIC LLHTTP_STRICT_MODE=1)
  target_compile_options(llhttp PRIVATE -O2 -w)
endif()

if(GATEHOUSE_TESTS)
  find_package(GTest REQUIRED)
  include(GoogleTest)
  find_program(GRPC_CPP_PLUGIN grpc_cpp_plugin REQUIRED)
  find_path(CLI11_INCLUDE_DIR CLI/CLI.hpp REQUIRED)
  add_library(cli11 INTERFACE)
  target_include_directories(cli11 SYSTEM INTERFACE ${CLI11_INCLUDE_DIR})
endif()
