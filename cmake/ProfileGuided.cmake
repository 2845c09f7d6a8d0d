# The two passes of packaging/optimize. Both use one build directory, where GCC keeps each profile beside its object file.

set(GATEHOUSE_PROFILE "" CACHE STRING "generate: instrument the programs; use: optimize with their profiles and at link time")

if(GATEHOUSE_PROFILE STREQUAL "generate")
  add_compile_options(-fprofile-generate -fprofile-update=atomic)
  add_link_options(-fprofile-generate LINKER:--undefined=__gcov_dump)  # for env::end_by_signal()
elseif(GATEHOUSE_PROFILE STREQUAL "use")
  # With partial training, code that the training did not run is still optimized for speed. The dist preset turns
  # this off for COLD libraries, to keep the archive small. -Os for them would cost over 10% more CPU time per request.
  set(options -fprofile-use -fprofile-partial-training -fprofile-correction -Wno-missing-profile -flto=auto)
  add_compile_options(${options})
  add_link_options(${options})
elseif(GATEHOUSE_PROFILE)
  message(FATAL_ERROR "GATEHOUSE_PROFILE must be empty, generate or use")
endif()
