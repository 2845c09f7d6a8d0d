// JsonStream: converts a KV or watch response from the wire format to JSON as its parts arrive.
//
// The text equals Transcoder::proto_to_json()'s, provided that the fields are in the order of their
// numbers, as every encoder writes them. With BytesAs::kText one value is held at a time, because
// its form depends on whether all of it is UTF-8.
//
// Pure; one thread at a time.
#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <string_view>

#include "etcd/transcode/text_bytes.h"
#include "etcd/transcode/wire_walker.h"

namespace gatehouse::transcode {

class JsonStream {
 public:
  // `type` is a streamed_response_type(), and `size` the length of the encoded message.
  JsonStream(const google::protobuf::Descriptor& type, size_t size, BytesAs form);
  ~JsonStream();

  // Appends to `out`. False if the message is malformed; call nothing else then.
  bool feed(std::string_view part, std::string& out);
  // After the last part. The text is not valid JSON until this has closed it.
  void finish(std::string& out);

 private:
  class Converter;
  const std::unique_ptr<Converter> converter_;
};

}  // namespace gatehouse::transcode
