gatehouse_library(common_base
  SOURCES check.cc client_memory.cc duration.cc file_state.cc limit.cc plain_text.cc roff.cc saved_text.cc status.cc utf8.cc version.cc)
execute_process(COMMAND git rev-parse --short=9 HEAD WORKING_DIRECTORY ${CMAKE_SOURCE_DIR}
  OUTPUT_VARIABLE git_commit OUTPUT_STRIP_TRAILING_WHITESPACE ERROR_QUIET)
if(NOT git_commit)
  set(git_commit unknown)
endif()
# In a header: a definition would be one of every compiler command.
file(CONFIGURE OUTPUT ${CMAKE_CURRENT_BINARY_DIR}/build_version.h CONTENT
"#define GATEHOUSE_VERSION \"${PROJECT_VERSION}\"
#define GATEHOUSE_GIT_COMMIT \"${git_commit}\"
" @ONLY)
target_include_directories(common_base PRIVATE ${CMAKE_CURRENT_BINARY_DIR})
