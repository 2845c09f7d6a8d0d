// What members have said about the ranges that clients may read.
#pragma once

#include <cstddef>
#include <cstdint>
#include <list>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "common/base/mutex.h"
#include "etcd/key_range.h"

namespace gatehouse::proxy::api {

// The state of the cluster in which a member gave a permission.
struct PermittedAt {
  int64_t revision = 0;         // the permission covers no later change
  uint64_t access_version = 0;  // unless this one still holds; see etcd/access_grant.h
  uint64_t asked_ms = 0;        // `revision` was current then
};

// Thread: one.
class PermissionCache {
 public:
  static constexpr size_t kMaxClients = 4096;     // the least recently used one is evicted
  static constexpr size_t kMaxRanges = 256;       // per client
  static constexpr size_t kMaxClientBytes = size_t{32} * 1024;  // of its ranges
  static constexpr size_t kMaxRangeBytes = 1024;  // a range with longer keys is not remembered
  // Permissions that were used this recently are renewed together, this many at a time: the
  // members' default --max-txn-ops.
  static constexpr uint64_t kInUseMs = 60'000;
  static constexpr size_t kMaxRenewed = 128;

  struct Permission {
    uint64_t id;
    etcd::KeyRange range;  // valid until the cache changes
  };

  // A permission applies to all within its range, and a refusal to all that contains its range. Of
  // several permissions, it returns the latest.
  std::optional<PermittedAt> knows(std::string_view credentials, const etcd::KeyRange& range,
                                   bool allowed, uint64_t now_ms);
  void remember(std::string_view credentials, const etcd::KeyRange& range, bool allowed,
                uint64_t until_ms, PermittedAt at = {});
  // Whether the client has been allowed more of `outer` than `range`, at any time.
  bool has_read_more(std::string_view credentials, const etcd::KeyRange& outer,
                     const etcd::KeyRange& range);
  // A permission for `range`, expired or not, and the client's others that are in use. Empty if
  // there is no such permission.
  std::vector<Permission> renewable(std::string_view credentials, const etcd::KeyRange& range,
                                    uint64_t now_ms);
  // Extends the permissions with these IDs, in the order of renewable(), unless they have been
  // forgotten meanwhile. Returns those that changed.
  std::vector<Permission> renew(std::string_view credentials, const std::vector<uint64_t>& ids,
                                uint64_t until_ms, PermittedAt at);
  // Forgets the permissions that a refusal of this range contradicts.
  void revoke(std::string_view credentials, const etcd::KeyRange& range);
  void forget(std::string_view credentials);

 private:
  struct Known {
    std::string key;
    std::string end;
    bool allowed;
    uint64_t until_ms;
    uint64_t used_ms;
    uint64_t id;
    PermittedAt at;

    etcd::KeyRange range() const { return {key, end}; }
  };
  struct Client {
    std::string credentials;
    std::vector<Known> known;  // by ID
  };

  Client* find(std::string_view credentials);

  uint64_t next_id_ = 0;
  std::list<Client> clients_;  // most recently used first
  std::unordered_map<std::string_view, std::list<Client>::iterator> by_credentials_;
};

// The permissions that hold during an outage (--max-stale-permissions). The loops of a route share
// them, because a client that reconnects may reach another loop.
struct StalePermissions {
  explicit StalePermissions(uint64_t age_ms) : max_age_ms(age_ms) {}

  const uint64_t max_age_ms;
  Mutex mutex;
  PermissionCache cache GUARDED_BY(mutex);
};

}  // namespace gatehouse::proxy::api
