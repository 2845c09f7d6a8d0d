# Cross-compiles for arm64 with the compiler and the Debian libraries that cmake/arm64-sysroot fetches.
set(CMAKE_SYSTEM_NAME Linux)
set(CMAKE_SYSTEM_PROCESSOR aarch64)
get_filename_component(compilers ${CMAKE_CURRENT_LIST_DIR}/../build/toolchain-arm64/gcc/bin ABSOLUTE)
set(CMAKE_C_COMPILER ${compilers}/aarch64-conda-linux-gnu-gcc)
set(CMAKE_CXX_COMPILER ${compilers}/aarch64-conda-linux-gnu-g++)

get_filename_component(CMAKE_SYSROOT ${CMAKE_CURRENT_LIST_DIR}/../build/sysroot-arm64 ABSOLUTE)
if(NOT EXISTS ${CMAKE_SYSROOT}/versions)
  message(FATAL_ERROR "${CMAKE_SYSROOT} is missing or incomplete. Run cmake/arm64-sysroot, then configure again.")
endif()
set(CMAKE_FIND_ROOT_PATH_MODE_PROGRAM NEVER)
set(CMAKE_FIND_ROOT_PATH_MODE_LIBRARY ONLY)
set(CMAKE_FIND_ROOT_PATH_MODE_PACKAGE ONLY)

set(sysroot_libraries ${CMAKE_SYSROOT}/usr/lib/aarch64-linux-gnu)
set(ENV{PKG_CONFIG_SYSROOT_DIR} ${CMAKE_SYSROOT})
set(ENV{PKG_CONFIG_LIBDIR} ${sysroot_libraries}/pkgconfig)
# The compiler does not know Debian's directories for each architecture.
set(CMAKE_LIBRARY_ARCHITECTURE aarch64-linux-gnu)
set(CMAKE_C_FLAGS_INIT "-idirafter =/usr/include/aarch64-linux-gnu")
set(CMAKE_CXX_FLAGS_INIT "${CMAKE_C_FLAGS_INIT}")
set(CMAKE_EXE_LINKER_FLAGS_INIT "-B${sysroot_libraries} -Wl,-rpath-link,${sysroot_libraries}")

# The build runs the programs that write manual pages, and CTest runs the unit tests.
set(CMAKE_CROSSCOMPILING_EMULATOR qemu-aarch64 -L ${CMAKE_SYSROOT})
