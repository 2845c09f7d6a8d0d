# The options of the OpenSSF Compiler Options Hardening Guide, for every release build. tests/packages/hardening_test.py
# checks the result. Sanitizer builds go without them: zeroed variables and wrapping arithmetic would hide their findings.

if(NOT CMAKE_BUILD_TYPE MATCHES "Rel" OR GATEHOUSE_SANITIZE OR GATEHOUSE_FUZZ)
  return()
endif()

include(CheckCXXCompilerFlag)

add_compile_options(
  -U_FORTIFY_SOURCE -D_FORTIFY_SOURCE=3 -D_GLIBCXX_ASSERTIONS -fstack-protector-strong -fPIE
  -fno-delete-null-pointer-checks -fno-strict-overflow -fno-strict-aliasing -Wformat -Werror=format-security)

# These depend on the architecture, or on the compiler and its version.
foreach(option -fstack-clash-protection -ftrivial-auto-var-init=zero -fstrict-flex-arrays=3 -fcf-protection=full
               -mbranch-protection=standard -Wtrampolines -Wbidi-chars=any)
  string(MAKE_C_IDENTIFIER "HAVE${option}" supported)
  check_cxx_compiler_flag("-Werror ${option}" ${supported})
  if(${supported})
    add_compile_options(${option})
  endif()
endforeach()

# The test reads the options of each source from the program. Spelled with -f, this option would make ccache hash the whole
# command line, and miss in every other clone.
add_compile_options($<$<CXX_COMPILER_ID:GNU>:--record-gcc-switches>)

add_link_options($<$<STREQUAL:$<TARGET_PROPERTY:TYPE>,EXECUTABLE>:-pie> LINKER:-z,relro,-z,now,-z,noexecstack)
