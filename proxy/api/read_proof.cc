#include "proxy/api/read_proof.h"

#include <algorithm>
#include <utility>

#include "common/base/check.h"
#include "common/rpc/too_large.h"
#include "etcd/usage/forwarded.h"
#include "proxy/keys/proof.h"

namespace gatehouse::proxy::api {

using mirror::Reply;

ReadProof::ReadProof(const Read& read, mirror::Mirror& mirror, mirror::Action action, Done done)
    : read_(read), mirror_(mirror), mirrors_(read.reader.shared_list()), done_(std::move(done)) {
  upstream::Question question =
      prepare(action == mirror::Action::kProveMirror ? mirror.range() : read.query.range());
  const std::string request = etcd::encode_proof_query(query_);
  question.request = request;
  if (action == mirror::Action::kProveAlone) {
    question.client = usage::client_name(read.call.peer().address);
    question.alone = true;
  }
  read.questions.ask(read.call.metadata(), question, *this);
}

upstream::Question ReadProof::prepare(const etcd::KeyRange& range) {
  constexpr size_t kFewValues = 16;
  constexpr uint64_t kMaxNearMs = 1;
  constexpr size_t kBytesPerKey = 64;
  mirror::Store::Basis basis = mirror_.store.basis(range);
  view_ = std::move(basis.view);
  query_ = {.range = range, .since = basis.complete_to, .values = true};
  if (range.point()) {
    // A key that has not changed since the store's version of it is that version.
    const mirror::Entry* const entry = view_->tree.find(range.key);
    query_.since = entry != nullptr ? entry->revisions().modified : 0;
    return {.kind = upstream::Question::Kind::kProof, .bytes = range.key.size()};
  }
  // Without values, etcd 3.7 needs only its index. A near member's events arrive soon enough.
  const size_t keys = view_->tree.count(range);
  const bool index_suffices = !mirror_.keys_only_with_lease() && mirror_.history_id() == 0 &&
                              read_.reader.round_trip_ms() <= kMaxNearMs &&
                              !mirror_.awaits_change(read_.now_ms()) && keys > kFewValues;
  query_.values = !index_suffices && basis.later_bytes <= kMaxRepeatedBytes;
  const size_t bytes =
      query_.values ? basis.later_bytes : std::min(basis.later_bytes, kBytesPerKey * keys);
  return {.kind = upstream::Question::Kind::kProof, .keys = keys, .bytes = bytes};
}

void ReadProof::on_answered(const upstream::Answer& answer) {
  if (!answer.status.ok()) return on_failure(answer.status);
  const uint64_t now_ms = read_.now_ms();
  header_ = answer.header;
  asked_ms_ = answer.asked_ms;
  mirror_.count_received(answer.call_bytes + (answer.shared ? 0 : mirror::kCallBytes));
  mirror_.note_quorum(now_ms);
  read_.authorizer.note_allowed(read_.call.metadata(), mirror_, query_.range,
                                {.revision = header_.revision, .asked_ms = asked_ms_});
  if (conclude(answer.fields)) return;
  fields_ = answer.fields;
  give_up_ms_ = now_ms + (now_ms - asked_ms_) / 2 + kSpareMs;
  timer_.emplace(read_.reader.executor(), [this] { on_waited(); }).arm(1);
}

void ReadProof::on_failure(const Status& why) {
  // A proof is too large if the store was last found complete long ago.
  if (rpc::is_too_large(why)) mirror_.want_proof(mirror_.range());
  if (!mirror::is_denial(why)) return finish({Reply::kUnproven});
  if (has_credentials(read_.call.metadata())) {
    read_.authorizer.note_refused(read_.call.metadata(), query_.range, why);
  } else {
    read_.reader.mirrors().suspect();
  }
  finish({Reply::kRefused});
}

void ReadProof::on_waited() {
  if (conclude(fields_)) return;
  CHECK(timer_.has_value());
  if (read_.now_ms() < give_up_ms_) return timer_->arm(1);
  mirror_.want_proof(query_.range);
  finish({Reply::kUnproven});
}

// The view from before the question is tried first, because it needs no lock.
bool ReadProof::conclude(std::string_view fields) {
  const int64_t revision = header_.revision;
  const std::optional<etcd::Proof> proof = etcd::parse_proof(fields);
  const auto fail = [this] {
    finish({Reply::kUnproven});
    return true;
  };
  const bool same_history = mirror_.condition().contents == mirror::Contents::kProven &&
                            mirror_.store.load() == view_->load &&
                            revision >= std::max(view_->revision, query_.since);
  if (!proof || !same_history) return fail();
  keys::Finding finding = keys::judge(view_->tree, view_->revision, query_, *proof, revision);
  if (!finding.keys && !finding.contradicted) {
    std::shared_ptr<const mirror::View> newer = mirror_.store.view_up_to(revision);
    if (newer == nullptr || newer->load != view_->load) return fail();
    view_ = std::move(newer);
    finding = keys::judge(view_->tree, view_->revision, query_, *proof, revision);
  }
  if (finding.contradicted) {
    mirror_.contradict(*view_);
    return fail();
  }
  if (!finding.keys) return false;
  if (!query_.range.point() && (!proof->changed.empty() || !query_.values)) {
    const bool whole = query_.range.covers(mirror_.range());
    mirror_.store.note_complete(*view_, whole ? std::nullopt : std::optional(query_.range),
                                finding.complete_to);
  }
  mirror_.set_identity(header_);
  mirror_.confirm(revision, asked_ms_);
  finish({Reply::kProven, header_, *std::move(finding.keys)});
  return true;
}

void ReadProof::finish(Outcome outcome) {
  Done done = std::move(done_);
  done(std::move(outcome));
}

}  // namespace gatehouse::proxy::api
