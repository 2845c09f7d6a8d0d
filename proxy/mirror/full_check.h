// FullCheck: compares all keys of a view with the cluster's at one revision, by proofs or by digests
// (etcd/range_proof.h). It asks for one part after another, so that no call keeps a member busy.
//
// Thread: the upstream's loop.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "common/base/unique_function.h"
#include "common/rpc/client.h"
#include "etcd/range_proof.h"
#include "proxy/mirror/caller.h"
#include "proxy/mirror/mirror.h"

namespace gatehouse::mirror {

class FullCheck {
 public:
  static constexpr uint64_t kMaxSilenceMs = 10'000;
  // Before 3.7, etcd reads the values of a part too.
  static constexpr size_t kPartBytes = size_t{4} << 20;

  struct Question {
    std::shared_ptr<const View> view;
    int64_t revision = 0;          // at least the view's
    std::optional<int64_t> since;  // of a proof; without it, digests are asked for
    uint64_t max_connection = 0;   // see upstream::CallKind
  };
  enum class Outcome : uint8_t {
    kSame,
    kDifferent,
    kUnanswered,  // it may succeed later
    kRefused,     // for the credentials, or the server has no digests
    kNoRevision,  // it has been compacted, or is yet to come
  };
  using Done = UniqueFunction<void(Outcome outcome)>;

  // The upstream and the mirror outlive it. `done` is called once, from a later turn, and may destroy
  // the check.
  FullCheck(upstream::Upstream& upstream, Mirror& mirror, Caller caller, Question question,
            Done done);

 private:
  KeyRange part() const { return {part_key_, part_end_}; }
  etcd::ProofQuery proof_query() const;
  void ask_part();
  Outcome outcome_of(const Status& status, std::string_view response) const;

  upstream::Upstream& upstream_;
  Mirror& mirror_;
  const Caller caller_;
  const Question question_;
  Done done_;
  std::string part_key_;
  std::string part_end_;
  int64_t part_keys_ = 0;
  etcd::RangeDigest part_digest_;
  std::unique_ptr<rpc::ClientCall> call_;
};

}  // namespace gatehouse::mirror
