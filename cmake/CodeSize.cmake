# GATEHOUSE_COMPACT: options that keep the product's libraries small in release builds.
#
# Errors are values, and an exception is either caught in the file that provokes it or ends the process. The cleanup code
# for passing exceptions, a seventh of our code, would therefore never run. Separate sections let the linker drop the unused
# parts of a unity object.

set(GATEHOUSE_COMPACT)
if(CMAKE_BUILD_TYPE STREQUAL "Release")
  set(GATEHOUSE_COMPACT -fno-exceptions -ffunction-sections -fdata-sections)
endif()
