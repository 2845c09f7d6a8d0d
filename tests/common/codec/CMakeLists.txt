gatehouse_test(test_common_codec
  SOURCES base64_test.cc percent_test.cc integer_test.cc crc32c_test.cc json_test.cc json_value_test.cc rfc3339_test.cc sha_test.cc
  DEPS common_codec)
