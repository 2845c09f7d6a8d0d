// Range requests that show whether a copy of a key range is right, without fetching the range.
//
// A *proof* asks for the pairs that have changed since a revision. Its response also counts all keys
// of the range, which reveals a deletion. Every release of etcd answers it.
//
// A *digest* covers all pairs, so it also reveals another history. Only Gatehouse members send one.
//
// Pure; any thread.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "etcd/key_range.h"
#include "etcd/key_value.h"
#include "etcd/response_header.h"

namespace gatehouse::etcd {

struct ProofQuery {
  KeyRange range;
  int64_t since = 0;  // only later changes are returned
  int64_t limit = 0;
  bool values = false;
};
std::string encode_proof_query(const ProofQuery& query);

// Asks for the pairs themselves.
std::string encode_values_query(const KeyRange& range, int64_t revision, int64_t limit);

// A member's digest covers only this many keys of the range.
inline constexpr int64_t kMaxDigestKeys = 10'000;
// It is sent with the metadata kAskDigestKey, with any value. Other servers return only the count.
std::string encode_digest_query(const KeyRange& range, int64_t revision);
inline constexpr std::string_view kAskDigestKey = "gatehouse-ask-digest";

class RangeDigest {
 public:
  // Takes the CRC-32C of each encoded pair, in the order of their keys.
  void add(uint32_t checksum) { value_ = value_ * kMultiplier + checksum; }
  uint64_t value() const { return value_; }
  // Adds it to an encoded RangeResponse.
  void append_to(std::string& response) const;

 private:
  static constexpr uint64_t kMultiplier = 0x9e37'79b9'7f4a'7c15;

  uint64_t value_ = 0;
};

// The response to any of these requests. Its views refer to the encoded RangeResponse.
struct Proof {
  struct Pair : KeyValue {
    std::string_view record;
  };

  ResponseHeader header;
  int64_t count = 0;
  std::vector<Pair> changed;
  std::optional<uint64_t> digest;
};
// Nothing if the response is malformed.
std::optional<Proof> parse_proof(std::string_view response);

}  // namespace gatehouse::etcd
