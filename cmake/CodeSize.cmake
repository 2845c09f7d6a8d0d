# GATEHOUSE_COMPACT: options that keep the product's libraries small in release builds.
#
# Errors are values, and an exception is either caught in the file that provokes it or ends the process. The cleanup code
# for passing exceptions, a seventh of our code, would therefore never run. Separate sections let the linker drop the unused
# parts of a unity object.

set(GATEHOUSE_COMPACT)
if(CMAKE_BUILD_TYPE STREQUAL "Release")
  set(GATEHOUSE_COMPACT -fno-exceptions -ffunction-sections -fdata-sections)
endif()

# With -Os, GCC copies memory with `rep movsb`, which is slow for short strings. The linker may take a COLD library's copy of
# std::string's functions for the whole program, which would add 5 to 10% to the CPU time of a request.
if(GATEHOUSE_COLD_FLAGS STREQUAL "-Os" AND "${CMAKE_CXX_COMPILER_ID} ${CMAKE_SYSTEM_PROCESSOR}" STREQUAL "GNU x86_64")
  list(APPEND GATEHOUSE_COLD_FLAGS -mstringop-strategy=libcall)
endif()
