#include "proxy/mirror/full_proof.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "etcd/client/methods.h"
#include "proxy/keys/proof.h"

namespace gatehouse::mirror {
namespace {

// Bounds the response if the cluster has many more keys than the store.
constexpr int64_t kMaxChanges = 2 * etcd::kMaxDigestKeys;

}  // namespace

FullProof::FullProof(upstream::Upstream& upstream, Mirror& mirror, Caller caller,
                     uint64_t max_connection, Done done)
    : upstream_(upstream),
      mirror_(mirror),
      caller_(std::move(caller)),
      max_connection_(max_connection),
      done_(std::move(done)),
      since_(mirror.store.basis(mirror.range()).complete_to),
      view_(mirror.store.view()),
      part_key_(mirror.range().key),
      timer_(upstream.executor(), [this] { judge_part(); }) {
  ask_part();
}

void FullProof::reconsider() {
  if (proof_ && !timer_.armed()) timer_.arm(0);
}

void FullProof::on_published() {
  if (proof_ && mirror_.store.revision() >= proof_->header.revision) reconsider();
}

etcd::ProofQuery FullProof::query() const {
  return {.range = {part_key_, part_end_}, .since = since_, .limit = kMaxChanges};
}

void FullProof::ask_part() {
  proof_.reset();
  part_end_ = keys::part_end(mirror_.store.view()->tree, {part_key_, mirror_.range().end});
  rpc::CallOptions options;
  options.max_silence_ms = kMaxPartSilenceMs;
  options.max_receive_bytes = SIZE_MAX;
  call_ = caller_.call(
      upstream_, client::kRange.path, std::move(options), etcd::encode_proof_query(query()),
      [this](const rpc::CallResult& result, std::string_view response) {
        const std::unique_ptr<rpc::ClientCall> ended = std::move(call_);
        on_answer(result.status, response);
      },
      max_connection_);
}

void FullProof::on_answer(const Status& status, std::string_view response) {
  mirror_.count_received(kCallBytes + response.size());
  if (is_denial(status)) return finish(Outcome::kRefused);
  response_ = response;
  if (status.ok()) proof_ = etcd::parse_proof(response_);
  // A revision that has gone back is for the verifier to explain.
  if (!proof_ || proof_->header.revision < std::max(view_->revision, since_)) {
    return finish(Outcome::kUndecided);
  }
  judge_part();
}

void FullProof::judge_part() {
  const int64_t revision = proof_->header.revision;
  std::shared_ptr<const View> view = mirror_.store.view_up_to(revision);
  if (view == nullptr || view->load != view_->load) return finish(Outcome::kUndecided);
  const bool truncated = std::ssize(proof_->changed) >= kMaxChanges;
  // Without all changes, only the count at the same revision shows anything.
  const keys::Finding finding =
      truncated && view->revision < revision
          ? keys::Finding()
          : keys::judge(view->tree, view->revision, query(), *proof_, revision);
  if (finding.contradicted) return finish(Outcome::kDifferent);
  const bool same = finding.keys && std::cmp_equal(view->tree.count(query().range), proof_->count);
  if (view->revision < revision && !same) return mirror_.want(revision);
  if (truncated) return finish(Outcome::kUndecided);
  if (revision_ == 0) {
    revision_ = revision;
    view_ = std::move(view);
  }
  if (part_end_ == mirror_.range().end) return finish(Outcome::kSame);
  part_key_ = part_end_;
  ask_part();
}

void FullProof::finish(Outcome outcome) {
  Done done = std::move(done_);
  done(outcome);
}

}  // namespace gatehouse::mirror
