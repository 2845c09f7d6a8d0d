// History: the identity of a cluster's data (docs/design/rules.md). Cluster and member IDs are hashes
// of the configuration, so they cannot distinguish the real data from a restore or from a cluster
// that was founded by accident.
//
//   message History  { uint64 id = 1; uint64 start_unix_ms = 2; Origin origin = 3;
//                      repeated Ancestor ancestors = 4; }
//   message Ancestor { uint64 id = 1; int64 revision = 2; uint64 term = 3; }
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace gatehouse::etcd {

struct History {
  static constexpr size_t kMaxAncestors = 32;

  enum class Origin : uint8_t {
    kAdopted,  // the data was written by etcd or by a release without histories
    kFounded,
    kRestored,
    kForced,
  };
  struct Ancestor {
    uint64_t id = 0;       // 0: unknown
    int64_t revision = 0;  // at which it was left
    uint64_t term = 0;     // if it was left by a force: its latest term known to precede that
    friend bool operator==(const Ancestor&, const Ancestor&) = default;
  };

  uint64_t id = 0;  // random; 0: unknown
  uint64_t start_unix_ms = 0;
  Origin origin = Origin::kAdopted;
  std::vector<Ancestor> ancestors;  // the parent first

  bool known() const { return id != 0; }
  // Null if `ancestor_id` is 0 or not an ancestor.
  const Ancestor* find_ancestor(uint64_t ancestor_id) const;
  // The history that leaves this one at `revision`, still without an ID and a start time.
  History child(Origin how, int64_t revision) const;

  friend bool operator==(const History&, const History&) = default;
};

// Both are known, and they are not the same.
inline bool histories_differ(uint64_t a, uint64_t b) { return a != 0 && b != 0 && a != b; }

std::string encode_history(const History& history);
// Nothing if the bytes are malformed. "" is an unknown history.
std::optional<History> decode_history(std::string_view bytes);

// 16 hexadecimal digits, or "unknown".
std::string history_id_text(uint64_t id);
// "1f0c…, restored 3 hours ago from 77ab… at revision 1200".
std::string describe_history(const History& history, uint64_t now_unix_ms);

// A StatusRequest that asks for the history in field 1000, which other servers ignore. It may also
// be appended to a MemberListRequest, whose response the functions below then apply to.
inline constexpr std::string_view kStatusRequestWithHistory = "\xc0\x3e\x01";
// Adds the history to an encoded StatusResponse, as field 1000.
void append_status_history(std::string& response, const History& history);
// Nothing if the server does not keep histories.
std::optional<History> history_of_status(std::string_view response);

}  // namespace gatehouse::etcd
