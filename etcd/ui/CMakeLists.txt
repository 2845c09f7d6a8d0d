# The page's sources become one text, in a header of the build directory.
set(page_parts page.html page.css
  thresholds.js metrics.js format.js names.js api.js refusals.js views.js session.js faults.js verdict.js health.js events.js cluster.js traffic.js
  savings.js proxy.js hosts.js services.js text.js diff.js store.js editor.js
  leases.js value.js keys.js usage.js page.js)
set(page_source ${CMAKE_CURRENT_BINARY_DIR}/page_source.h)
list(TRANSFORM page_parts PREPEND ${CMAKE_CURRENT_SOURCE_DIR}/ OUTPUT_VARIABLE page_paths)
add_custom_command(OUTPUT ${page_source}
  COMMAND ${CMAKE_COMMAND} -DOUT=${page_source} -P ${CMAKE_CURRENT_SOURCE_DIR}/embed.cmake -- ${page_parts}
  DEPENDS ${page_paths} embed.cmake
  WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR} VERBATIM)
add_custom_target(page-source DEPENDS ${page_source})

gatehouse_library(etcd_ui COLD SOURCES member_urls.cc members.cc page.cc DEPS common_web etcd
  PRIVATE_DEPS common_codec proto_etcd)
gatehouse_target_of(target etcd_ui)
add_dependencies(${target} page-source)
target_include_directories(${target} PRIVATE ${CMAKE_CURRENT_BINARY_DIR})
