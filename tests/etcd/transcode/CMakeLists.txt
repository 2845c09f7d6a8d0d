gatehouse_test(test_etcd_transcode SOURCES
  envelope_test.cc
  headers_test.cc
  integer_text_test.cc
  json_input_test.cc
  json_output_test.cc
  json_splitter_test.cc
  random_json_test.cc
  recorded_answers_test.cc
  route_table_test.cc
  text_bytes_test.cc
  DEPS etcd_transcode proto_etcd)
