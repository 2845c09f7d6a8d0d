# What keeps builds short: the compiler cache, precompiled headers, and a fast linker for the unit tests.

option(GATEHOUSE_PCH "Precompile the headers of the standard library, protobuf and GoogleTest" OFF)

find_program(CCACHE_PROGRAM ccache)
if(CCACHE_PROGRAM)
  set(launcher ${CCACHE_PROGRAM})
  if(GATEHOUSE_PCH)
    # ccache needs the first two for precompiled headers, and the others to accept one that was written a moment ago.
    list(PREPEND launcher env CCACHE_SLOPPINESS=pch_defines,time_macros,include_file_mtime,include_file_ctime
                             CCACHE_INODECACHE=1)  # or each compilation would hash over 100 MB again
    if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
      # ccache does not recognize GCC behind a wrapper script, and would then reuse no precompiled header in another clone.
      list(INSERT launcher 1 CCACHE_COMPILERTYPE=gcc)
    endif()
  endif()
  set(CMAKE_C_COMPILER_LAUNCHER ${launcher})
  set(CMAKE_CXX_COMPILER_LAUNCHER ${launcher})
endif()

# GCC's garbage collector takes a sixth of the time when it starts at its default of 128 MB.
add_compile_options(-pipe $<$<CXX_COMPILER_ID:GNU>:--param=ggc-min-heapsize=600000>)

# With a warm cache, linking the unit tests is most of the build.
# mold 1.10 is faster still, but loops forever on some of them.
# gold is deprecated, so one on PATH may belong to an older toolchain than the compiler.
get_filename_component(linker_directory "${CMAKE_LINKER}" DIRECTORY)
if(EXISTS ${linker_directory}/ld.gold AND NOT CMAKE_CROSSCOMPILING)
  set(GATEHOUSE_TEST_LINKER -fuse-ld=gold)
endif()

# gatehouse_precompile(target kind): uses the precompiled header that suits a target.
# `kind` is "library" (optimized), "compact" (the same with GATEHOUSE_COMPACT), "gtest" or "grpc" (both -O0). The first two may
# end in "_cold", for GATEHOUSE_COLD_FLAGS: GCC rejects a header that was precompiled for another kind of optimization.
#
# The headers are named in angle brackets, because CMake would otherwise write absolute paths, and ccache could not serve
# another clone. Of our own headers, only those belong here whose change would rebuild nearly everything anyway.
function(gatehouse_precompile target kind)
  # Too few units are both cold and compiled with exceptions to pay for a header of their own.
  if(NOT GATEHOUSE_PCH OR NOT CMAKE_CXX_COMPILER_ID STREQUAL "GNU" OR kind STREQUAL "library_cold")
    return()
  endif()
  set(shared pch_${kind})
  set(headers cmake/without_std_format.h
              algorithm array atomic charconv chrono condition_variable cstring deque filesystem functional list map memory
              mutex optional random set shared_mutex span sstream string string_view thread unordered_map utility variant vector
              fmt/core.h common/base/mutex.h common/base/result.h common/base/unique_function.h)
  if(kind STREQUAL "grpc")
    list(APPEND headers grpcpp/grpcpp.h proto/rpc.grpc.pb.h)
    set(generated proto_etcd_grpc)
  else()
    list(APPEND headers proto/rpc.pb.h proto/raft.pb.h)
    set(generated proto_internal)
  endif()
  if(kind STREQUAL "gtest")
    list(APPEND headers gmock/gmock.h gtest/gtest.h)
  endif()

  if(NOT TARGET ${shared})
    file(CONFIGURE OUTPUT ${CMAKE_BINARY_DIR}/empty.cc CONTENT "")
    add_library(${shared} OBJECT EXCLUDE_FROM_ALL ${CMAKE_BINARY_DIR}/empty.cc)
    list(TRANSFORM headers REPLACE "(.+)" "<\\1>")
    target_precompile_headers(${shared} PRIVATE ${headers})
    target_include_directories(${shared} PRIVATE ${CMAKE_SOURCE_DIR})
    target_link_libraries(${shared} PRIVATE ${generated} fmt::fmt)
    if(kind MATCHES "^compact")
      target_compile_options(${shared} PRIVATE ${GATEHOUSE_COMPACT})
    elseif(NOT kind MATCHES "^library")
      target_compile_options(${shared} PRIVATE -O0)
    endif()
    if(kind MATCHES "_cold$")
      target_compile_options(${shared} PRIVATE ${GATEHOUSE_COLD_FLAGS})
    endif()
    if(kind STREQUAL "gtest")
      target_link_libraries(${shared} PRIVATE GTest::gmock)
    endif()
  endif()
  target_precompile_headers(${target} REUSE_FROM ${shared})
  # A target whose flags do not match parses the headers as usual.
  target_link_libraries(${target} PRIVATE $<COMPILE_ONLY:${generated}> $<COMPILE_ONLY:fmt::fmt>)
  target_compile_options(${target} PRIVATE -fpch-preprocess -Wno-error=invalid-pch)
endfunction()
