// LineCollector: joins the parts of a large JSON line, so that it can be sent as one HTTP chunk.
//
// It counts as client memory. Collectors of the same line on one thread share a copy.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "common/base/client_memory.h"
#include "common/http/body_queue.h"

namespace gatehouse::gateway {

class LineCollector {
 public:
  void append(std::string_view text) {
    // Blocks begin at fixed offsets, so they are equal however the parts were cut.
    constexpr size_t kBlockBytes = http::BodyQueue::kPieceBytes;
    while (tail_.size() + text.size() >= kBlockBytes) {
      const size_t missing = kBlockBytes - tail_.size();
      blocks_.append_shared(tail_.append(text.substr(0, missing)));
      tail_.clear();
      text.remove_prefix(missing);
    }
    tail_.append(text);
    tail_memory_.set(tail_.capacity());
  }

  // Whether the line may grow. Sending copies it once, and other clients need memory too.
  bool has_room() const {
    return client_memory::has_room(blocks_.size() + client_memory::max_bytes() / 4);
  }

  // Returns the text and empties the collector.
  std::string take() {
    std::string line;
    line.reserve(blocks_.size() + tail_.size());
    blocks_.take(blocks_.size(), line);
    line += tail_;
    tail_.clear();
    return line;
  }

 private:
  http::BodyQueue blocks_;
  std::string tail_;
  client_memory::Hold tail_memory_;
};

}  // namespace gatehouse::gateway
