// RevisionQuestion: asks a member for its revision, and with the same call whether the cluster
// still shows the oldest revision that a mirror does. Nothing else tells of a compaction that was
// made without this proxy.
//
//   Range at `oldest` ── answered ──────────────────────────────> done
//        └── compacted ── a watch from there says up to where ──> compacted ── Range ──> done
//
// Thread: the upstream's loop.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "common/base/unique_function.h"
#include "common/rpc/client.h"
#include "proxy/mirror/caller.h"
#include "proxy/upstream/upstream.h"

namespace gatehouse::mirror {

// A RangeRequest that only counts one key, as of `revision`; 0: now.
std::string revision_request(std::string_view key, int64_t revision);

// A member's answer for a revision that it does not show any more.
bool is_compacted(const Status& status);

class RevisionQuestion final : private rpc::ClientHandler {
 public:
  static constexpr uint64_t kTimeoutMs = 10'000;

  // The cluster is compacted at this revision: the least that can be read.
  using Compacted = UniqueFunction<void(int64_t revision)>;

  // `done` comes once, from a later turn, with a RangeResponse or a failure; the question may be
  // destroyed there. `oldest` is 0 if there is nothing to compare.
  RevisionQuestion(upstream::Upstream& upstream, Caller caller, int64_t oldest, Compacted compacted,
                   rpc::UnaryDone done);

 private:
  // The watch may reach a member that has not applied the compaction yet, and then stays silent.
  // Reads wait for this question, so the next one has to find the compaction instead.
  static constexpr uint64_t kCompactionWaitMs = 1000;

  void ask(int64_t revision);
  void on_answer(int64_t revision, const rpc::CallResult& result, std::string_view response);
  void look_for_compaction(int64_t from);
  // rpc::ClientHandler, of the watch
  void on_message(std::string_view response) override;
  void on_finish(const rpc::CallResult& result) override;

  upstream::Upstream& upstream_;
  const Caller caller_;
  Compacted compacted_;
  rpc::UnaryDone done_;
  std::unique_ptr<rpc::ClientCall> call_;
  env::Timer silence_timer_{upstream_.executor(), [this] { ask(0); }};
};

}  // namespace gatehouse::mirror
