gatehouse_library(common_base
  SOURCES check.cc client_memory.cc duration.cc file_state.cc hex.cc limit.cc roff.cc saved_text.cc spelling.cc
          standing_memory.cc status.cc utf8.cc version.cc
  DEPS fmt::fmt)

# Checked in every build. The commit has a source file to itself, so that a new one recompiles nothing else.
set(commit_source ${CMAKE_CURRENT_BINARY_DIR}/git_commit.cc)
add_custom_target(git-commit
  COMMAND ${CMAKE_COMMAND} -DROOT=${CMAKE_SOURCE_DIR} -DOUTPUT=${commit_source} -P ${CMAKE_CURRENT_SOURCE_DIR}/WriteCommit.cmake
  BYPRODUCTS ${commit_source} COMMENT "Checking the commit" VERBATIM)
gatehouse_target_of(target common_base)
target_sources(${target} PRIVATE ${commit_source})

# In a header: a definition would be one of every compiler command.
file(CONFIGURE OUTPUT ${CMAKE_CURRENT_BINARY_DIR}/build_version.h CONTENT
"#define GATEHOUSE_VERSION \"${PROJECT_VERSION}\"
" @ONLY)
target_include_directories(${target} PRIVATE ${CMAKE_CURRENT_BINARY_DIR})
