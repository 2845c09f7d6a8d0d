// ReadProof: confirms a linearizable read of a mirror by a proof (keys/proof.h). The proof is sent
// with the reader's own credentials after the read has arrived, so it is also the permission check.
//
// A proof may show a change that it does not describe, such as a deletion. The read then waits a
// moment for the watch, whose event is normally no later than the response. Otherwise the proof is
// inconclusive, and the mirror is asked to prove that range itself.
//
// Thread: the call's.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "common/base/unique_function.h"
#include "common/env/executor.h"
#include "etcd/range_proof.h"
#include "proxy/api/read.h"
#include "proxy/mirror/decision.h"

namespace gatehouse::proxy::api {

class ReadProof final : private upstream::Questions::Waiter {
 public:
  // Values are not asked for if they would repeat more than this of what the watch has delivered.
  static constexpr uint64_t kMaxRepeatedBytes = 16 << 10;
  // A read waits for the watch for half as long as its call took, and this much longer.
  static constexpr uint64_t kSpareMs = 4;

  struct Outcome {
    mirror::Reply reply = mirror::Reply::kNone;
    // If it is proven: the member's header, and the cluster's keys in the range at that revision.
    etcd::ResponseHeader header;
    mirror::Tree keys;
  };
  // From a later turn, once. It may destroy the proof.
  using Done = UniqueFunction<void(Outcome outcome)>;

  // `read` outlives it, and its reader knows `mirror`. `action` is one of the proofs.
  ReadProof(const Read& read, mirror::Mirror& mirror, mirror::Action action, Done done);
  ~ReadProof() override { read_.questions.cancel(*this); }

 private:
  // Sets `view_` and `query_`, and returns the question without its request.
  upstream::Question prepare(const etcd::KeyRange& range);
  void on_answered(const upstream::Answer& answer) override;
  void on_failure(const Status& why);
  // Returns false, without having finished, if the watch has yet to explain the proof.
  bool conclude(std::string_view fields);
  void on_waited();
  void finish(Outcome outcome);

  const Read& read_;
  mirror::Mirror& mirror_;
  const std::shared_ptr<const mirror::MirrorList> mirrors_;  // keeps the mirror alive
  Done done_;
  std::shared_ptr<const mirror::View> view_;
  etcd::ProofQuery query_;
  uint64_t asked_ms_ = 0;
  etcd::ResponseHeader header_;
  // While it waits for the watch.
  std::string fields_;
  uint64_t give_up_ms_ = 0;
  std::optional<env::Timer> timer_;
};

}  // namespace gatehouse::proxy::api
