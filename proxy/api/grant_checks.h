// GrantChecks: asks a member whether the users of a mirror's watchers may still read their ranges
// (etcd/access_grant.h). It asks with the mirror's credentials, because the watchers' own tokens may
// have expired. Identical questions that are in flight together share one call.
//
// Thread: the upstream's loop.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "common/rpc/client.h"
#include "etcd/access_grant.h"
#include "etcd/key_range.h"
#include "proxy/mirror/caller.h"
#include "proxy/upstream/upstream.h"

namespace gatehouse::proxy::api {

class GrantChecks {
 public:
  enum class Outcome : uint8_t {
    kHolds,
    kLost,
    kUnanswered,    // no member is available
    kUnanswerable,  // the member is etcd, or refuses the mirror's credentials
  };
  // `version` is the member's, with kHolds and kLost.
  using Done = std::function<void(Outcome outcome, uint64_t version)>;

  // `upstream` outlives it.
  explicit GrantChecks(upstream::Upstream& upstream) : upstream_(upstream) {}

  // `done` comes once, from a later turn, unless this object is destroyed first.
  void ask(const mirror::Caller& caller, const etcd::AccessGrant& grant,
           const etcd::KeyRange& range, Done done);

 private:
  struct Question {
    std::unique_ptr<rpc::ClientCall> call;
    std::optional<etcd::AccessGrant> answer;
    std::vector<Done> waiting;
  };

  void on_answer(const std::string& key, const Status& status);

  upstream::Upstream& upstream_;
  std::map<std::string, Question> questions_;
};

}  // namespace gatehouse::proxy::api
