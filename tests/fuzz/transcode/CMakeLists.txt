gatehouse_fuzz(fuzz_json_to_proto SOURCES json_to_proto_fuzz.cc DEPS etcd_transcode
  CORPUS ${CMAKE_CURRENT_SOURCE_DIR}/corpus_json)
gatehouse_fuzz(fuzz_proto_to_json SOURCES proto_to_json_fuzz.cc DEPS etcd_transcode)
gatehouse_fuzz(fuzz_json_splitter SOURCES json_splitter_fuzz.cc DEPS etcd_transcode
  CORPUS ${CMAKE_CURRENT_SOURCE_DIR}/corpus_json)
gatehouse_fuzz(fuzz_json_stream SOURCES json_stream_fuzz.cc DEPS etcd_transcode)
gatehouse_fuzz(fuzz_query_fields SOURCES query_fields_fuzz.cc DEPS etcd_gateway
  CORPUS ${CMAKE_CURRENT_SOURCE_DIR}/corpus_query)
gatehouse_fuzz(fuzz_json_value SOURCES json_value_fuzz.cc DEPS common_codec
  CORPUS ${CMAKE_CURRENT_SOURCE_DIR}/corpus_json)
