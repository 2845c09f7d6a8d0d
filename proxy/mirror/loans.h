// Loans: the clients' credentials with which automatic mirrors may be fed.
//
// A loan begins when a member accepts a client's own read or watch, and lasts for kTermMs. Using it
// never extends it, so a token expires once its client has left. A mirror needs a loan only to
// start: members check a watch when it is created, and not again.
//
// A loan grants nothing to any client; see services/authorizer.h.
//
// Thread: any.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "common/base/mutex.h"
#include "common/rpc/metadata.h"
#include "etcd/key_range.h"
#include "proxy/mirror/caller.h"

namespace gatehouse::mirror {

class Loans {
 public:
  // Longer than a permission is cached, so that a steady reader's loans overlap.
  static constexpr uint64_t kTermMs = 2000;
  static constexpr size_t kMaxLoans = 2048;
  static constexpr size_t kMaxKeyBytes = 1024;

  // A member has just let the client with this metadata read `range`. Each range keeps its latest
  // lender. Does nothing for an anonymous client.
  void lend(const rpc::Metadata& metadata, const etcd::KeyRange& range, uint64_t now_ms);

  // A client that may read all of `range`.
  std::optional<Caller> covering(const etcd::KeyRange& range, uint64_t now_ms) const;
  // A client that may read at least a part of `range`.
  std::optional<Caller> within(const etcd::KeyRange& range, uint64_t now_ms) const;

  // Erases the credentials of loans that have ended.
  void expire(uint64_t now_ms);

 private:
  struct Loan {
    Caller caller;
    uint64_t until_ms = 0;

    bool valid(uint64_t now_ms) const { return now_ms < until_ms && !caller.refused->load(); }
  };

  template <typename Matches>
  std::optional<Caller> latest(uint64_t now_ms, Matches matches) const;

  mutable Mutex mutex_;
  std::map<std::pair<std::string, std::string>, Loan> by_range_ GUARDED_BY(mutex_);
};

// The entries that identify the caller.
rpc::Metadata credentials_in(const rpc::Metadata& metadata);

}  // namespace gatehouse::mirror
