# The programs of the archive and the image, in bin/static: the libraries of the ordinary build, linked again into static
# position-independent executables with the OpenSSL engine. The target `static-programs` builds them.

# Debian has no static spdlog or fmt, so common/log, the only user of spdlog, is compiled again with their header-only variants.
# The linker takes these objects first and then needs nothing from libcommon_log.a.
get_target_property(log_sources common_log GATEHOUSE_SOURCES)
set(log_unit ${CMAKE_CURRENT_BINARY_DIR}/common_log.cc)
gatehouse_write_unit(${log_unit} ${log_sources})
add_library(static_support OBJECT EXCLUDE_FROM_ALL fmt_functions.cc no_host_modules.cc ${log_unit})
target_compile_definitions(static_support PRIVATE FMT_HEADER_ONLY)
target_compile_options(static_support PRIVATE ${GATEHOUSE_COLD_FLAGS} -ffunction-sections -fdata-sections)
target_link_libraries(static_support PRIVATE common_base spdlog::spdlog_header_only PkgConfig::openssl)

# Nor has it a static prometheus-cpp. Without its source, which packaging/archive unpacks, the static programs do not link.
file(GLOB_RECURSE prometheus_sources CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/build/deps/prometheus-cpp/core/src/*.cc)
if(prometheus_sources)
  add_library(static_prometheus STATIC EXCLUDE_FROM_ALL ${prometheus_sources})
  set_target_properties(static_prometheus PROPERTIES UNITY_BUILD ON EXPORT_COMPILE_COMMANDS OFF)
  target_compile_options(static_prometheus PRIVATE -w -ffunction-sections -fdata-sections)
  target_include_directories(static_prometheus PRIVATE $<TARGET_PROPERTY:prometheus-cpp::core,INTERFACE_INCLUDE_DIRECTORIES>)
endif()

add_custom_target(static-programs)
foreach(program gatehouse-member gatehouse-proxy gatehousectl)
  get_target_property(libraries ${program} LINK_LIBRARIES)
  add_executable(${program}-static EXCLUDE_FROM_ALL $<TARGET_OBJECTS:static_support>)
  target_link_libraries(${program}-static PRIVATE ${libraries} $<TARGET_NAME_IF_EXISTS:static_prometheus>)
  if(CMAKE_SYSTEM_PROCESSOR STREQUAL "x86_64")
    target_link_options(${program}-static PRIVATE LINKER:-z,pack-relative-relocs)  # 0.9 MB smaller
  endif()
  # The launcher puts these last: a static library does not name the libraries that it needs.
  list(JOIN openssl_STATIC_LIBRARIES "," indirect)
  set_target_properties(${program}-static PROPERTIES
    GATEHOUSE_TLS openssl
    OUTPUT_NAME ${program}
    RUNTIME_OUTPUT_DIRECTORY ${CMAKE_RUNTIME_OUTPUT_DIRECTORY}/static
    EXPORT_COMPILE_COMMANDS OFF
    SKIP_BUILD_RPATH ON
    CXX_LINKER_LAUNCHER "${CMAKE_CURRENT_SOURCE_DIR}/link;gmp,z,${indirect}"
    LINK_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/link)
  add_dependencies(static-programs ${program}-static)
endforeach()
