// ResultLines: converts the messages of a stream to {"result":…} lines, as their parts arrive. Only
// watch responses may come in parts.
//
// One thread.
#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "common/base/client_memory.h"
#include "etcd/gateway/exchange.h"
#include "etcd/transcode/envelope.h"
#include "etcd/transcode/json_stream.h"
#include "proto/rpc.pb.h"

namespace gatehouse::gateway {

class ResultLines {
 public:
  // While more than this waits for a slow client, no further message is requested.
  static constexpr size_t kMaxUnsentBytes = size_t{256} * 1024;

  // The JSON is larger than the message, and exists twice for a moment.
  static bool fits_in_memory(size_t message_bytes) {
    return message_bytes <= client_memory::max_bytes() / 4;
  }

  // `context` outlives it.
  explicit ResultLines(const Context& context) : context_(context) {}

  bool within_line() const { return streamed_ != nullptr; }

  // Appends to `out`. A line ends with a line feed when `remaining` is 0. An error is final.
  Status append(std::string_view bytes, size_t remaining, std::string& out) {
    if (!within_line()) {
      if (remaining == 0) return append_whole(bytes, out);
      streamed_ = std::make_unique<transcode::JsonStream>(
          *etcdserverpb::WatchResponse::descriptor(), bytes.size() + remaining, context_.form);
      out += R"({"result":)";
    }
    if (!streamed_->feed(bytes, out)) return internal_error("malformed response");
    if (remaining == 0) {
      std::exchange(streamed_, nullptr)->finish(out);
      out += "}\n";
    }
    return Status();
  }

 private:
  Status append_whole(std::string_view message, std::string& out) const {
    if (!fits_in_memory(message.size())) {
      return resource_exhausted(
          "gatehouse: a response of " + std::to_string(message.size()) +
          " bytes is too large to convert to JSON in this server's memory; use "
          "gRPC, or watch with fragment or without prev_kv");
    }
    return transcode::append_result_line(context_.transcoder, context_.info.route, message, out,
                                         context_.form);
  }

  const Context& context_;
  std::unique_ptr<transcode::JsonStream> streamed_;
};

}  // namespace gatehouse::gateway
