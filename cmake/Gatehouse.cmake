# The two helpers every directory uses, a third for fuzz targets, and the flags they share.

include(CodeSize)
include(CompileTime)
include(Hardening)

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

# gatehouse_units(variable name SOURCE...): what a target compiles. With GATEHOUSE_UNITY up to 30 sources are one
# unit, because most of the compiler's time goes to templates that all of them instantiate. (CMake's own unity
# builds write absolute paths, which keeps a compiler cache from serving a second clone.)
function(gatehouse_units variable name)
  set(sources ${ARGN})
  if(NOT GATEHOUSE_UNITY)
    set(${variable} ${sources} PARENT_SCOPE)
    return()
  endif()
  set(others ${sources})
  list(FILTER sources INCLUDE REGEX "^[a-z].*\\.cc$")
  list(FILTER others EXCLUDE REGEX "^[a-z].*\\.cc$")
  list(LENGTH sources count)
  math(EXPR units "(${count} + 29) / 30")
  if(units GREATER 0)
    math(EXPR size "(${count} + ${units} - 1) / ${units}")
  endif()
  file(RELATIVE_PATH directory ${CMAKE_SOURCE_DIR} ${CMAKE_CURRENT_SOURCE_DIR})
  set(units)
  set(text "")
  set(index 0)
  foreach(source ${sources})
    string(APPEND text "#include \"${directory}/${source}\"\n")
    math(EXPR index "${index} + 1")
    math(EXPR left "${index} % ${size}")
    if(left EQUAL 0 OR index EQUAL count)
      set(unit ${CMAKE_CURRENT_BINARY_DIR}/units/${name}_${index}.cc)
      file(CONFIGURE OUTPUT ${unit} CONTENT "${text}" @ONLY)
      list(APPEND units ${unit})
      set(text "")
    endif()
  endforeach()
  set(${variable} ${units} ${others} PARENT_SCOPE)
endfunction()

# gatehouse_library(name [COLD] [EXCEPTIONS] SOURCES ... CATCHING_SOURCES ... DEPS ... PRIVATE_DEPS ...)
# One static library for one directory. DEPS are visible in its headers, PRIVATE_DEPS only in its sources.
# COLD: reads, writes and watches spend next to no time in its code, so it is optimized for size. It must still be optimized,
# because the linker may take this library's copy of an inline function for the whole program.
# EXCEPTIONS, CATCHING_SOURCES: all sources, or these, handle another library's exceptions. See CodeSize.cmake.
function(gatehouse_library name)
  cmake_parse_arguments(arg "COLD;EXCEPTIONS" "" "SOURCES;CATCHING_SOURCES;DEPS;PRIVATE_DEPS" ${ARGN})
  gatehouse_units(units ${name} ${arg_SOURCES})
  add_library(${name} STATIC ${units} ${arg_CATCHING_SOURCES})
  set_target_properties(${name} PROPERTIES GATEHOUSE_SOURCES "${arg_SOURCES}")
  target_include_directories(${name} PUBLIC ${CMAKE_SOURCE_DIR})
  target_link_libraries(${name} PUBLIC ${arg_DEPS}
    PRIVATE ${arg_PRIVATE_DEPS} $<BUILD_INTERFACE:gatehouse_warnings>)
  gatehouse_uses_protobuf(exposes ${arg_DEPS})
  set_property(GLOBAL PROPERTY GATEHOUSE_EXPOSES_PROTOBUF_${name} ${exposes})
  set(kind library)
  file(RELATIVE_PATH directory ${CMAKE_SOURCE_DIR} ${CMAKE_CURRENT_SOURCE_DIR})
  if(GATEHOUSE_COMPACT AND NOT arg_EXCEPTIONS AND NOT directory MATCHES "^tests")
    set(kind compact)
    target_compile_options(${name} PRIVATE ${GATEHOUSE_COMPACT})
    set_source_files_properties(${arg_CATCHING_SOURCES} PROPERTIES COMPILE_OPTIONS -fexceptions SKIP_PRECOMPILE_HEADERS ON)
  endif()
  if(arg_COLD AND GATEHOUSE_COLD_FLAGS)
    string(APPEND kind _cold)
    target_compile_options(${name} PRIVATE ${GATEHOUSE_COLD_FLAGS})
  endif()
  gatehouse_precompile(${name} ${kind} ${arg_DEPS} ${arg_PRIVATE_DEPS})
endfunction()

# For every program that is installed: the compiler's runtime is newer than that of the hosts.
set(GATEHOUSE_OWN_RUNTIME $<$<CONFIG:Release>:-static-libstdc++> $<$<CONFIG:Release>:-static-libgcc>)

# gatehouse_program(name SOURCES ... DEPS ... COMPONENT ...): a binary in build/<preset>/bin, installed by the package of
# that component.
function(gatehouse_program name)
  cmake_parse_arguments(arg "" "COMPONENT" "SOURCES;DEPS" ${ARGN})
  if(NOT arg_COMPONENT)
    set(arg_COMPONENT ${CMAKE_INSTALL_DEFAULT_COMPONENT_NAME})
  endif()
  gatehouse_units(units ${name} ${arg_SOURCES})
  add_executable(${name} ${units})
  target_include_directories(${name} PRIVATE ${CMAKE_SOURCE_DIR})
  target_link_libraries(${name} PRIVATE ${arg_DEPS} gatehouse_warnings)
  target_link_options(${name} PRIVATE ${GATEHOUSE_OWN_RUNTIME})
  install(TARGETS ${name} RUNTIME COMPONENT ${arg_COMPONENT})
  set_property(GLOBAL APPEND PROPERTY GATEHOUSE_PROGRAMS ${name})
endfunction()

# gatehouse_test(name SOURCES ... DEPS ... LABELS ...): a GoogleTest binary, each case a CTest test.
# FILTER, as for --gtest_filter, selects the cases that apply to this binary. PROPERTIES are set on each CTest test.
# The target unit-tests builds all these binaries, and `ctest -L ^unit` runs them.
function(gatehouse_test name)
  cmake_parse_arguments(arg "" "TIMEOUT;FILTER" "SOURCES;DEPS;LABELS;PROPERTIES" ${ARGN})
  if(GATEHOUSE_FUZZ)
    return()
  endif()
  if(NOT arg_FILTER)
    set(arg_FILTER "*")
  endif()
  if(NOT arg_TIMEOUT)
    set(arg_TIMEOUT 120)
  endif()
  gatehouse_units(units ${name} ${arg_SOURCES})
  add_executable(${name} ${units})
  set_target_properties(${name} PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests)
  target_include_directories(${name} PRIVATE ${CMAKE_SOURCE_DIR})
  target_link_libraries(${name} PRIVATE ${arg_DEPS} common_sim GTest::gmock GTest::gtest_main gatehouse_warnings)
  # Optimising GoogleTest's macros doubles the compiler's time, for code that runs once. What is tested stays optimised.
  target_compile_options(${name} PRIVATE -O0)
  target_link_options(${name} PRIVATE ${GATEHOUSE_TEST_LINKER})
  if(CMAKE_CROSSCOMPILING)  # the emulator has only Debian's libraries
    target_link_options(${name} PRIVATE ${GATEHOUSE_OWN_RUNTIME})
  endif()
  gatehouse_precompile(${name} gtest ${arg_DEPS})
  string(JOIN - label unit ${arg_LABELS})  # gtest_discover_tests cannot pass a list
  gtest_discover_tests(${name} DISCOVERY_MODE PRE_TEST DISCOVERY_TIMEOUT 60 TEST_PREFIX "${name}/" TEST_FILTER "${arg_FILTER}"
    PROPERTIES TIMEOUT ${arg_TIMEOUT} LABELS "${label}" ${arg_PROPERTIES})
  if(NOT TARGET unit-tests)
    add_custom_target(unit-tests)
  endif()
  add_dependencies(unit-tests ${name})
endfunction()

# gatehouse_fuzz(name SOURCES ... DEPS ... CORPUS dir SECONDS n OPTIONS ...): a libFuzzer target, run by CTest in the
# fuzz preset. Seeds live in CORPUS and are read, never written; what a run finds goes to the build directory.
# Other presets cannot link it. They declare it so that lint/clang finds its compile commands.
function(gatehouse_fuzz name)
  cmake_parse_arguments(arg "" "CORPUS;SECONDS" "SOURCES;DEPS;OPTIONS" ${ARGN})
  if(NOT arg_SECONDS)
    set(arg_SECONDS 15)
  endif()
  gatehouse_units(units ${name} ${arg_SOURCES})
  add_executable(${name} ${units})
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
