// RateLimit: the request rate of one IP address, whose applications share it.
//
// A second's worth of requests may come at once. Beyond that, the heaviest sender is refused first:
// lighter ones may borrow up to another second's worth, which the heaviest then pays back. A request
// counts as heavy by how many recent ones had the same method, and how many came on its connection.
//
// Pure: time comes in with each call. One thread at a time.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>
#include <unordered_map>

namespace gatehouse::limits {

class RateLimit {
 public:
  struct Request {
    std::string_view connection;
    std::string_view method;
  };

  // `per_second` is not 0, and the same in every call.
  bool admit(const Request& request, uint32_t per_second, uint64_t now_us);
  // Past requests no longer have any effect.
  bool at_rest(uint64_t now_us) const { return due_ns_ <= now_us * 1000; }

 private:
  // Counts the request. Returns 0 for the heaviest sender, and nearly 1 for a very light one.
  double lightness_of(const Request& request, uint64_t now_us);

  // When all requests so far would have come at the allowed rate: the generic cell rate algorithm
  // (ITU-T I.371, annex A).
  uint64_t due_ns_ = 0;
  // The requests near the limit, by the hashes of their connections and methods. All counts are
  // halved once a second.
  std::unordered_map<size_t, uint64_t> counts_;
  uint64_t heaviest_ = 0;  // the highest sum of a request's two counts
  uint64_t second_ = 0;
};

}  // namespace gatehouse::limits
