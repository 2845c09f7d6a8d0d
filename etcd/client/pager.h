// Pager: reads a key range in pages of bounded size, all at one revision.
//
//   while (!pager.done()) {
//     call Range with pager.request(), accepting up to pager.max_response_bytes();
//     if (it failed) pager.shrink(status) says whether to try again; otherwise pager.read(...)
//   }
//
// Pure; one thread at a time.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include "common/base/result.h"
#include "etcd/key_range.h"
#include "etcd/key_value.h"

namespace gatehouse::client {

class Pager {
 public:
  // The API limits pages by keys, so the limit follows the size of the previous page.
  static constexpr size_t kPageBytes = size_t{2} << 20;

  // Revision 0 is the newest at the time of the first page.
  explicit Pager(const etcd::KeyRange& range, int64_t revision = 0, bool serializable = false)
      : next_key_(range.key), end_(range.end), revision_(revision), serializable_(serializable) {}

  // Begins with one key and grows by half, for a caller that may give up. A server builds each page
  // whole, so that large values would otherwise cost it hundreds of times their size.
  void start_small() {
    limit_ = 1;
    small_ = true;
  }

  // The encoded RangeRequest for the next page.
  std::string request() const;
  size_t max_response_bytes() const { return limit_ > 1 ? 4 * kPageBytes : SIZE_MAX; }
  // Returns true if the page was too large and the next request is for a smaller one.
  bool shrink(const Status& error);

  struct Page {
    std::string_view header;   // encoded
    size_t bytes_to_come = 0;  // estimated from the count of keys
  };
  using OnPair = std::function<void(const etcd::KeyValue& pair, std::string_view encoded)>;
  // All views refer to `response`. An error is final.
  Result<Page> read(std::string_view response, const OnPair& on_pair);

  bool done() const { return done_; }
  int64_t revision() const { return revision_; }

 private:
  std::string next_key_;
  std::string end_;
  int64_t revision_;
  bool serializable_;
  int64_t limit_ = 500;
  int64_t keys_ = 0;
  bool small_ = false;
  bool done_ = false;
};

}  // namespace gatehouse::client
