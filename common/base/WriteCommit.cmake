# cmake -DROOT=TREE -DOUTPUT=FILE -P WriteCommit.cmake
# Writes the definition of git_commit(). The file is touched only if the commit has changed.
cmake_minimum_required(VERSION 4.4)

# With --git-dir, sources unpacked inside another repository do not get its commit.
execute_process(COMMAND git --git-dir=${ROOT}/.git rev-parse --verify --short=9 HEAD
  OUTPUT_VARIABLE commit OUTPUT_STRIP_TRAILING_WHITESPACE ERROR_QUIET)
if(commit STREQUAL "")
  set(commit unknown)
endif()
file(CONFIGURE OUTPUT ${OUTPUT} @ONLY CONTENT [[
#include "common/base/version.h"

std::string_view gatehouse::git_commit() { return "@commit@"; }
]])
