// The writes that turn the records which the cluster is known to have into the wanted ones. Pure.
//
//   wanted          known             write
//   a value         none, or another  put it
//   a claimed one   the same          put it, if all keys of the batch are as they were last seen
//   a denied one    any               nothing, so that it does not hold up the others
//   none            any, not adopted  delete it, if it is still on our lease
//   none            a leftover        delete it, if it still has that value
//
// Each write is a batch of records of one kind. Puts fail while the *fence* key exists, or any key
// below a fence that ends in a slash.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <ranges>
#include <string>
#include <utility>
#include <vector>

#include "proto/rpc.pb.h"
#include "proxy/host/registration/host_presence.h"

namespace gatehouse::agent {

inline constexpr int kMaxOperations = 64;  // of a transaction; members take 128 by default

struct WantedRecord {
  std::string value;
  bool claimed = false;     // another host may hold the key
  int64_t replaceable = 0;  // the revision that a claim may overwrite; 0: the key must not exist
  bool alone = false;       // a batch with it was denied
  std::string denial;       // why the members have denied it by itself
};

// A key that is on our lease, or may be.
struct KnownRecord {
  std::optional<std::string> value;  // empty: the outcome of the last write is unknown
  bool adopted = false;              // from the previous process, and may yet be wanted
  bool overwritten = false;          // by another client
  bool drained = false;              // delete it also if an edit by hand has removed its lease
  bool denied = false;               // its deletion; skipped so that it holds up no other
};

struct Records {
  int64_t lease = 0;  // 0: none
  std::map<std::string, WantedRecord> wanted;
  std::map<std::string, KnownRecord> known;
  std::map<std::string, std::string> leftovers;  // that an earlier process may have written
  const HostPresence* presence = nullptr;        // extends the writes of its key
  std::string fence;  // "": none. It does not apply to the key of `presence` alone
  bool delete_alone = false;                     // a batch of deletions was denied
  int max_operations = kMaxOperations;           // halved when the members find a batch too large

  // Returns a key that must be deleted together with the given one, or "". May be null.
  std::function<std::string(const std::string& key)> companion;

  bool is_presence(const std::string& key) const {
    return presence != nullptr && presence->is_alive_key(key);
  }
};

// Looks up ascending keys in a map, in linear time altogether.
template <typename Value>
class Cursor {
 public:
  explicit Cursor(const std::map<std::string, Value>& map) : next_(map.begin()), end_(map.end()) {}

  // Null if the map does not have the key.
  const Value* find(const std::string& key) {
    for (; next_ != end_; ++next_) {
      const int order = next_->first.compare(key);
      if (order >= 0) return order == 0 ? &(next_++)->second : nullptr;
    }
    return nullptr;
  }

 private:
  using Iterator = std::ranges::iterator_t<const std::map<std::string, Value>>;

  Iterator next_;
  const Iterator end_;
};

struct Write {
  enum class Kind : uint8_t { kPut, kClaim, kDelete, kDeleteLeftover };

  Kind kind;
  std::vector<std::pair<std::string, std::string>> records;  // keys and new values; never empty
  etcdserverpb::TxnRequest request;
};

// Nothing if the records are as wanted, or if a lease must be granted first.
std::optional<Write> next_write(const Records& records, bool deletes_first);

// For a process that stops, before it revokes its lease. The transactions move its records to
// `linger_lease` unless that is 0, delete leftovers, and see to it that the host is not listed as
// lost.
std::vector<etcdserverpb::TxnRequest> last_writes(const Records& records, int64_t linger_lease);

}  // namespace gatehouse::agent
