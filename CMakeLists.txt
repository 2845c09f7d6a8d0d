cmake_minimum_required(VERSION 4.4)
project(gatehouse VERSION 0.7.0 LANGUAGES C CXX)

set(oldest_GNU 16)
set(oldest_Clang 22)
if(CMAKE_CROSSCOMPILING)
  set(oldest_GNU 15)  # the newest cross compiler that cmake/install-toolchain can get
endif()
if(CMAKE_CXX_COMPILER_VERSION VERSION_LESS "${oldest_${CMAKE_CXX_COMPILER_ID}}")
  message(FATAL_ERROR "${CMAKE_CXX_COMPILER} is version ${CMAKE_CXX_COMPILER_VERSION}, but GCC ${oldest_GNU} or Clang "
                      "${oldest_Clang} is needed. cmake/install-toolchain installs one; see docs/install.md#compiler.")
endif()

set(CMAKE_CXX_STANDARD 26)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)  # there are none, and ccache cannot cache a scanned source
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
set(CMAKE_RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin)
# What is installed belongs to a package (packaging/): member, proxy, or this one unless it says so.
set(CMAKE_INSTALL_DEFAULT_COMPONENT_NAME tools)

set(GATEHOUSE_SANITIZE "" CACHE STRING "Sanitizers for everything built here, as -fsanitize= takes them")
option(GATEHOUSE_FUZZ "Build the libFuzzer targets (clang only)" OFF)
option(GATEHOUSE_UNITY "Compile several directories as one unit (cmake/Units.cmake): for whole builds" OFF)
set(GATEHOUSE_COLD_FLAGS -Os CACHE STRING "Compiler options for the libraries in which requests spend next to no time")
set(GATEHOUSE_TLS mbedtls CACHE STRING "TLS engine of the servers: mbedtls or openssl")
set_property(CACHE GATEHOUSE_TLS PROPERTY STRINGS mbedtls openssl)
option(GATEHOUSE_TESTS "Build the tests and the bench" ON)

list(APPEND CMAKE_MODULE_PATH ${CMAKE_SOURCE_DIR}/cmake)
include(Gatehouse)
include(Dependencies)
include(CTest)

# Dependency order: a directory may only name libraries of those above it.
add_subdirectory(proto)
add_subdirectory(common)
add_subdirectory(etcd)
add_subdirectory(member)
add_subdirectory(proxy)
if(TARGET PkgConfig::openssl)
  add_subdirectory(ctl)
  # It must reach any etcd, including those with Ed25519 certificates or TLS 1.3 only.
  set_target_properties(gatehousectl PROPERTIES GATEHOUSE_TLS openssl)
else()
  message(STATUS "gatehousectl is left out: it takes OpenSSL (libssl-dev)")
endif()
if(GATEHOUSE_TESTS)
  add_subdirectory(tests)
endif()
add_subdirectory(packaging)
