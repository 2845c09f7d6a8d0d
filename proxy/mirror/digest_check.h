// DigestCheck: compares a mirror's keys with the cluster's at the store's revision, by digests
// (etcd/range_proof.h). It asks for one part after another (proof.h).
//
// Thread: the upstream's loop.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "common/base/unique_function.h"
#include "common/rpc/client.h"
#include "proxy/mirror/caller.h"
#include "proxy/mirror/mirror.h"

namespace gatehouse::mirror {

class DigestCheck {
 public:
  enum class Outcome : uint8_t {
    kSame,
    kUnconfirmed,  // the keys differ, the revision is gone, or the server sends no digest
    kUnanswered,   // it may succeed later
  };
  using Done = UniqueFunction<void(Outcome outcome, int64_t revision)>;

  // The upstream and the mirror outlive it. For `max_connection`, see upstream::CallKind. `done` is
  // called once, from a later turn, and may destroy the check.
  DigestCheck(upstream::Upstream& upstream, Mirror& mirror, Caller caller, uint64_t max_connection,
              Done done);

 private:
  void ask_part(const std::string& key);

  upstream::Upstream& upstream_;
  Mirror& mirror_;
  const Caller caller_;
  const uint64_t max_connection_;
  const std::shared_ptr<const View> view_;
  Done done_;
  std::unique_ptr<rpc::ClientCall> call_;
};

}  // namespace gatehouse::mirror
