gatehouse_test(test_etcd
  SOURCES canonical_test.cc fields_test.cc messages_test.cc rpcs_test.cc watch_index_test.cc
  DEPS common_env etcd etcd_canonical proto_etcd proto_internal)

add_subdirectory(access)
add_subdirectory(client)
add_subdirectory(transcode)
add_subdirectory(gateway)
add_subdirectory(v2keys)
add_subdirectory(usage)
