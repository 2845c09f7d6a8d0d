# The two helpers every directory uses, a third for fuzz targets, and the flags they share.

include(CodeSize)
include(CompileTime)
include(Hardening)
include(Units)

# A request makes some hundred calls of libc, nghttp2 and the allocator: without a stub in between, 1 to 3 % less CPU.
add_compile_options($<$<CONFIG:Release>:-fno-plt>)

# Members of different architectures must compute the same results, and `char` is unsigned on most but x86.
if(NOT CMAKE_SYSTEM_PROCESSOR STREQUAL "x86_64")
  add_compile_options(-fsigned-char)
endif()

if(GATEHOUSE_FUZZ)
  add_compile_options(-fsanitize=fuzzer-no-link,address,undefined -fno-sanitize-recover=all)
  add_link_options(-fsanitize=address,undefined)
elseif(GATEHOUSE_SANITIZE)
  add_compile_options(-fsanitize=${GATEHOUSE_SANITIZE} -fno-omit-frame-pointer)
  # In C++26, GCC would initialize every temporary, and with a sanitizer it then reports some in fmt as uninitialized.
  add_compile_options(-ftrivial-auto-var-init=uninitialized)
  if(GATEHOUSE_SANITIZE MATCHES "undefined")
    add_compile_options(-fno-sanitize-recover=all)
  endif()
  add_link_options(-fsanitize=${GATEHOUSE_SANITIZE})
endif()

# Warnings are errors in our code; generated and third-party sources do not link this.
# Newer compilers bring new warnings, which must not stop a user's build.
set(tested_compiler OFF)
if("${CMAKE_CXX_COMPILER_ID} ${CMAKE_CXX_COMPILER_VERSION}" MATCHES "^(GNU 16|Clang 22)\\.")
  set(tested_compiler ON)
endif()
option(GATEHOUSE_WERROR "Treat compiler warnings as errors" ${tested_compiler})
add_library(gatehouse_warnings INTERFACE)
target_compile_options(gatehouse_warnings INTERFACE
  -Wall -Wextra $<$<BOOL:${GATEHOUSE_WERROR}>:-Werror> -Wshadow -Wnon-virtual-dtor
  -Woverloaded-virtual -Wno-missing-field-initializers
  $<$<CXX_COMPILER_ID:Clang>:-Wthread-safety>
  # GCC takes the sources that a unit includes for headers, where a type of an unnamed namespace would be a mistake.
  $<$<AND:$<BOOL:${GATEHOUSE_UNITY}>,$<CXX_COMPILER_ID:GNU>>:-Wno-subobject-linkage>)

# gatehouse_library(name [COLD] [EXCEPTIONS] SOURCES ... CATCHING_SOURCES ... DEPS ... PRIVATE_DEPS ...)
# One static library for one directory, or a part of the one that Units.cmake names.
# DEPS are visible in its headers, PRIVATE_DEPS only in its sources.
# COLD: reads, writes and watches spend next to no time in its code, so it is optimized for size. It must still be optimized,
# because the linker may take this library's copy of an inline function for the whole program.
# EXCEPTIONS, CATCHING_SOURCES: all sources, or these, handle another library's exceptions. See CodeSize.cmake.
function(gatehouse_library name)
  cmake_parse_arguments(arg "COLD;EXCEPTIONS" "" "SOURCES;CATCHING_SOURCES;DEPS;PRIVATE_DEPS" ${ARGN})
  set(kind library)
  set(options)
  file(RELATIVE_PATH directory ${CMAKE_SOURCE_DIR} ${CMAKE_CURRENT_SOURCE_DIR})
  if(GATEHOUSE_COMPACT AND NOT arg_EXCEPTIONS AND NOT directory MATCHES "^tests")
    set(kind compact)
    list(APPEND options ${GATEHOUSE_COMPACT})
  endif()
  if(arg_COLD AND GATEHOUSE_COLD_FLAGS)
    string(APPEND kind _cold)
    list(APPEND options ${GATEHOUSE_COLD_FLAGS})
  endif()

  gatehouse_target_of(target ${name})
  if(NOT TARGET ${target})
    add_library(${target} STATIC)
    # Merged libraries may depend on each other in a circle.
    set_target_properties(${target} PROPERTIES GATEHOUSE_KIND ${kind} LINK_INTERFACE_MULTIPLICITY 3)
    target_include_directories(${target} PUBLIC ${CMAKE_SOURCE_DIR})
    target_link_libraries(${target} PRIVATE gatehouse_warnings)
    target_compile_options(${target} PRIVATE ${options})
    gatehouse_precompile(${target} ${kind})
  endif()
  get_target_property(expected ${target} GATEHOUSE_KIND)
  if(NOT kind STREQUAL expected)
    message(FATAL_ERROR "${name} needs other compiler options than the rest of ${target}. Move it in cmake/Units.cmake.")
  endif()
  if(NOT target STREQUAL name)
    add_library(${name} INTERFACE)
    target_link_libraries(${name} INTERFACE ${target})
  endif()
  target_link_libraries(${name} INTERFACE ${arg_DEPS})
  target_link_libraries(${target} PRIVATE ${arg_DEPS} ${arg_PRIVATE_DEPS})

  if(kind MATCHES "^compact" AND arg_CATCHING_SOURCES)
    list(TRANSFORM arg_CATCHING_SOURCES PREPEND ${CMAKE_CURRENT_SOURCE_DIR}/)
    set_source_files_properties(${arg_CATCHING_SOURCES} TARGET_DIRECTORY ${target}
      PROPERTIES COMPILE_OPTIONS -fexceptions SKIP_PRECOMPILE_HEADERS ON)
  endif()
  gatehouse_compile(${target} ${arg_SOURCES} ${arg_CATCHING_SOURCES})
endfunction()

# For every program that is installed: the compiler's runtime is newer than that of the hosts.
set(GATEHOUSE_OWN_RUNTIME $<$<CONFIG:Release>:-static-libstdc++> $<$<CONFIG:Release>:-static-libgcc>)

# gatehouse_program(name SOURCES ... DEPS ... COMPONENT ...): a binary in build/<preset>/bin, installed by the package of
# that component. Its sources are the object library NAME-main, which other variants of the program link too.
function(gatehouse_program name)
  cmake_parse_arguments(arg "" "COMPONENT" "SOURCES;DEPS" ${ARGN})
  if(NOT arg_COMPONENT)
    set(arg_COMPONENT ${CMAKE_INSTALL_DEFAULT_COMPONENT_NAME})
  endif()
  add_library(${name}-main OBJECT ${arg_SOURCES})
  target_include_directories(${name}-main PRIVATE ${CMAKE_SOURCE_DIR})
  set(libraries ${arg_DEPS})
  list(REMOVE_ITEM libraries server_allocator)  # it adds a source to each target that names it
  target_link_libraries(${name}-main PRIVATE ${libraries} gatehouse_warnings)
  # A unit also has code that only other programs use.
  target_link_options(${name}-main INTERFACE LINKER:--gc-sections)
  add_executable(${name})
  target_link_libraries(${name} PRIVATE ${name}-main ${arg_DEPS})
  target_link_options(${name} PRIVATE ${GATEHOUSE_OWN_RUNTIME})
  install(TARGETS ${name} RUNTIME COMPONENT ${arg_COMPONENT})
  set_property(GLOBAL APPEND PROPERTY GATEHOUSE_PROGRAMS ${name})
endfunction()

# gatehouse_test(name SOURCES ... DEPS ... LABELS ...): a suite of GoogleTest cases, each of which is the CTest test NAME/CASE.
# The suite is a program of that name, or a part of the one that Units.cmake names.
# FILTER, as for --gtest_filter, selects the cases that apply to this suite. PROPERTIES are set on each CTest test.
# The target unit-tests builds all these programs, and `ctest -L ^unit` runs them.
function(gatehouse_test name)
  cmake_parse_arguments(arg "" "TIMEOUT;FILTER" "SOURCES;DEPS;DEFINITIONS;LABELS;PROPERTIES" ${ARGN})
  if(GATEHOUSE_FUZZ)
    return()
  endif()
  if(NOT arg_FILTER)
    set(arg_FILTER "*")
  endif()
  if(NOT arg_TIMEOUT)
    set(arg_TIMEOUT 120)
  endif()
  if(NOT TARGET unit-tests)
    add_custom_target(unit-tests)
  endif()
  gatehouse_target_of(program ${name})
  if(NOT TARGET ${program})
    add_executable(${program})
    set_target_properties(${program} PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests)
    target_include_directories(${program} PRIVATE ${CMAKE_SOURCE_DIR})
    target_link_libraries(${program} PRIVATE common_sim test_main gatehouse_warnings)
    # Optimizing GoogleTest's macros doubles the compiler's time, for code that runs once. What is tested stays optimized.
    target_compile_options(${program} PRIVATE -O0)
    target_link_options(${program} PRIVATE ${GATEHOUSE_TEST_LINKER})
    if(CMAKE_CROSSCOMPILING)  # the emulator has only Debian's libraries
      target_link_options(${program} PRIVATE ${GATEHOUSE_OWN_RUNTIME})
    endif()
    gatehouse_precompile(${program} gtest)
    add_dependencies(unit-tests ${program})
  endif()
  gatehouse_compile(${program} ${arg_SOURCES})
  target_link_libraries(${program} PRIVATE ${arg_DEPS})
  target_compile_definitions(${program} PRIVATE ${arg_DEFINITIONS})

  file(RELATIVE_PATH directory ${CMAKE_SOURCE_DIR} ${CMAKE_CURRENT_SOURCE_DIR})
  list(FILTER arg_SOURCES INCLUDE REGEX "\\.cc$")
  list(TRANSFORM arg_SOURCES PREPEND --source=${directory}/ OUTPUT_VARIABLE selection)
  # The command that runs this suite alone.
  set_property(GLOBAL PROPERTY GATEHOUSE_COMMAND_OF_${name} $<TARGET_FILE:${program}> ${selection})
  string(JOIN - label unit ${arg_LABELS})  # gtest_discover_tests cannot pass a list
  gtest_discover_tests(${program} DISCOVERY_MODE PRE_TEST DISCOVERY_TIMEOUT 60 DISCOVERY_EXTRA_ARGS ${selection}
    TEST_PREFIX "${name}/" TEST_FILTER "${arg_FILTER}" PROPERTIES TIMEOUT ${arg_TIMEOUT} LABELS "${label}" ${arg_PROPERTIES})
endfunction()

# gatehouse_fuzz(name SOURCES ... DEPS ... CORPUS dir SECONDS n OPTIONS ...): a libFuzzer target, run by CTest in the
# fuzz preset. Seeds live in CORPUS and are read, never written; what a run finds goes to the build directory.
# Other presets cannot link it. They declare it so that lint/tidy finds its compile commands.
function(gatehouse_fuzz name)
  cmake_parse_arguments(arg "" "CORPUS;SECONDS" "SOURCES;DEPS;OPTIONS" ${ARGN})
  if(NOT arg_SECONDS)
    set(arg_SECONDS 15)
  endif()
  add_executable(${name} ${arg_SOURCES})
  target_include_directories(${name} PRIVATE ${CMAKE_SOURCE_DIR})
  target_link_libraries(${name} PRIVATE ${arg_DEPS} common_sim gatehouse_warnings)
  target_link_options(${name} PRIVATE -fsanitize=fuzzer)
  if(NOT TARGET fuzz-targets)
    add_custom_target(fuzz-targets)
  endif()
  add_dependencies(fuzz-targets ${name})
  if(NOT GATEHOUSE_FUZZ)
    set_target_properties(${name} PROPERTIES EXCLUDE_FROM_ALL ON)
    return()
  endif()
  set(work ${CMAKE_BINARY_DIR}/fuzz/${name})
  file(MAKE_DIRECTORY ${work})
  add_test(NAME fuzz/${name}
    COMMAND ${name} -max_total_time=${arg_SECONDS} -timeout=10 -rss_limit_mb=2048 -print_final_stats=1
            ${arg_OPTIONS} -artifact_prefix=${work}/ ${work} ${arg_CORPUS})
  math(EXPR limit "${arg_SECONDS} + 60")
  set_tests_properties(fuzz/${name} PROPERTIES TIMEOUT ${limit} LABELS fuzz)
endfunction()

# Runs a test script with its import path.
set(GATEHOUSE_PYTHON ${CMAKE_SOURCE_DIR}/tests/python)

# gatehouse_script_tests(suite ARGUMENT...): registers each NAME_test.py of this directory as suite/NAME, unless that test
# exists already. The scripts find the programs in the environment.
function(gatehouse_script_tests suite)
  set(programs GATEHOUSE_MEMBER=$<TARGET_FILE:gatehouse-member> GATEHOUSE_PROXY=$<TARGET_FILE:gatehouse-proxy>
               GATEHOUSECTL=$<TARGET_FILE:gatehousectl>)
  file(GLOB scripts CONFIGURE_DEPENDS *_test.py)
  foreach(script ${scripts})
    string(REGEX REPLACE ".*/(.*)_test\\.py" "${suite}/\\1" name ${script})
    string(REGEX REPLACE "^/" "" name ${name})
    string(REPLACE _ - hyphenated ${name})
    if(NOT TEST ${name} AND NOT TEST ${hyphenated})
      add_test(NAME ${name} COMMAND ${GATEHOUSE_PYTHON} ${script} ${ARGN})
      set_tests_properties(${name} PROPERTIES TIMEOUT 300 LABELS "${suite}" SKIP_RETURN_CODE 77 ENVIRONMENT "${programs}")
    endif()
  endforeach()
endfunction()
