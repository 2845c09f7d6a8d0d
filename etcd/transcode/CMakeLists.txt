gatehouse_library(etcd_transcode SOURCES
  base64_text.cc
  envelope.cc
  headers.cc
  integer_text.cc
  json_input.cc
  json_output.cc
  json_splitter.cc
  json_stream.cc
  route_table.cc
  transcoder.cc
  wire_walker.cc
  DEPS common_base proto_etcd PRIVATE_DEPS common_codec common_http etcd rapidjson)
