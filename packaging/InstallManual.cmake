# Installs the manual in share/doc/${package}. The installing user may be unable to write to the build directory.
execute_process(COMMAND mktemp -d OUTPUT_VARIABLE DESTINATION OUTPUT_STRIP_TRAILING_WHITESPACE COMMAND_ERROR_IS_FATAL ANY)
include(${CMAKE_CURRENT_LIST_DIR}/CopyManual.cmake)
file(INSTALL ${DESTINATION}/README.md ${DESTINATION}/CHANGELOG.md ${DESTINATION}/docs
  DESTINATION ${CMAKE_INSTALL_PREFIX}/share/doc/${package})
file(REMOVE_RECURSE ${DESTINATION})
