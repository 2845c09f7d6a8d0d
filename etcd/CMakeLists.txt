gatehouse_library(etcd
  SOURCES access_grant.cc condition.cc history.cc key_value.cc range_proof.cc range_query.cc response_header.cc rpcs.cc
          watch_frames.cc watch_index.cc watch_messages.cc web_token.cc
  DEPS common_base common_codec)

add_subdirectory(canonical)
add_subdirectory(transcode)
add_subdirectory(client)
add_subdirectory(access)
add_subdirectory(concurrency)
add_subdirectory(ui)
add_subdirectory(gateway)
add_subdirectory(services)
add_subdirectory(v2keys)
add_subdirectory(usage)
