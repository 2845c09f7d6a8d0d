set(parser cli/go_text.cc transfer/json_records.cc transfer/key_file.cc transfer/text_input.cc transfer/value_text.cc)
list(TRANSFORM parser PREPEND ${CMAKE_SOURCE_DIR}/ctl/)
gatehouse_fuzz(fuzz_key_file
  SOURCES key_file_fuzz.cc ${parser}
  DEPS common_base common_codec rapidjson
  CORPUS ${CMAKE_CURRENT_SOURCE_DIR}/corpus)
