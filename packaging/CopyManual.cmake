# Copies README.md, CHANGELOG.md and docs/ to DESTINATION. A link to another file of the source tree would be dead there, so it
# becomes text.
#
#   cmake -DDESTINATION=DIRECTORY -P packaging/CopyManual.cmake
cmake_policy(VERSION 3.25)
get_filename_component(tree ${CMAKE_CURRENT_LIST_DIR} DIRECTORY)
file(COPY ${tree}/README.md ${tree}/CHANGELOG.md ${tree}/docs DESTINATION ${DESTINATION})
file(GLOB_RECURSE pages RELATIVE ${tree} ${tree}/docs/*.md)
foreach(page README.md CHANGELOG.md ${pages})
  file(READ ${tree}/${page} text)
  get_filename_component(directory ${tree}/${page} DIRECTORY)
  # Brackets would keep CMake from splitting the list, so the matches begin with the parenthesis.
  string(REPLACE "](" "<link>(" links "${text}")
  string(REGEX MATCHALL "<link>\\([^):# ]+" links "${links}")
  list(TRANSFORM links REPLACE "^<link>\\(" "")
  foreach(link ${links})
    cmake_path(ABSOLUTE_PATH link BASE_DIRECTORY ${directory} NORMALIZE OUTPUT_VARIABLE target)
    cmake_path(RELATIVE_PATH target BASE_DIRECTORY ${tree})
    if(NOT target MATCHES "^(docs/|(README|CHANGELOG)\\.md$)")
      string(REPLACE "." "\\." pattern ${link})
      string(REGEX REPLACE "\\[([^]]*)\\]\\(${pattern}(#[^)]*)?\\)" "\\1 (`${target}` in the source tree)" text "${text}")
    endif()
  endforeach()
  file(WRITE ${DESTINATION}/${page} "${text}")
endforeach()
