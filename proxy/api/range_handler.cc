#include "proxy/api/range_handler.h"

#include <algorithm>
#include <chrono>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "common/base/check.h"
#include "common/base/duration.h"
#include "etcd/access/source_headers.h"
#include "etcd/gateway/peer.h"
#include "etcd/response_header.h"
#include "proxy/mirror/range.h"

namespace gatehouse::proxy::api {
namespace {

using mirror::Action;
using mirror::Forwarded;
using mirror::Mirror;
using mirror::Permission;
using mirror::Reply;
using mirror::State;

// A mirror is normally confirmed once a second.
constexpr uint64_t kOldMs = 3000;

class MirrorSource final : public rpc::ResponseSource {
 public:
  explicit MirrorSource(mirror::RangeCursor cursor) : cursor_(std::move(cursor)) {}
  size_t size() const override { return cursor_.size(); }
  void read(size_t fill, std::string& out) override { cursor_.read(fill, out); }

 private:
  mirror::RangeCursor cursor_;
};

// Its last check was omitted because nobody used it, so its age is no sign of trouble.
bool has_rested(const Mirror& mirror, uint64_t now_ms) {
  return mirror.rested_ms() != 0 && now_ms < mirror.rested_ms() + kOldMs;
}

// Whether a member answers it in the same way as part of a Txn, and without its other metadata.
bool is_plain_get(const Read& read) {
  const auto for_member = [](const auto& entry) { return entry.first.starts_with("gatehouse-"); };
  return read.query.range().point() && !read.query.serializable && read.query.revision == 0 &&
         !read.max_age_ms && std::ranges::none_of(read.call.metadata(), for_member);
}

}  // namespace

RangeHandler::RangeHandler(rpc::ServerCall& call, const ReadSources& sources)
    : read_(call, sources),
      permission_(has_credentials(call.metadata()) ? Permission::kUnchecked
                                                   : Permission::kAnonymous) {}

void RangeHandler::on_half_close() {
  if (!parse_request()) return;
  if (read_.supported) return act();
  forward({.action = Action::kForward, .reason = Forwarded::kUnsupported}, /*mirrored=*/false);
}

bool RangeHandler::parse_request() {
  const etcd::RangeQuery& query = read_.query;
  const rpc::ServerCall& call = read_.call;
  const bool authenticated = permission_ != Permission::kAnonymous;
  read_.supported = etcd::parse_range_request(read_.request, read_.query) &&
                    mirror::answerable(query) && can_answer() &&
                    !(authenticated && query.range().empty());
  if (!read_.supported) return true;
  const auto bound = rpc::find(call.metadata(), kMaxStalenessKey);
  const Mirror* const mirror = bound || query.serializable ? read_.find_mirror() : nullptr;
  if (mirror != nullptr) {
    needed_revision_ = std::max(read_.reader.floor_of(gateway::session_of(call.peer())),
                                mirror->written(read_.now_ms()));
    if (gateway::is_rest(call.peer())) {
      needed_revision_ = std::max(needed_revision_, mirror->rest_floor.get());
    }
  }
  if (bound && mirror != nullptr &&
      (mirror->serving(authenticated) || (!authenticated && mirror->state() == State::kFromDisk))) {
    const Result<std::chrono::nanoseconds> age = parse_duration(*bound);
    if (!age.ok() || age->count() < 0) {
      read_.call.finish(
          invalid_argument(std::string(kMaxStalenessKey) + ": not a duration such as 500ms"));
      return false;
    }
    read_.max_age_ms = static_cast<uint64_t>(*age / std::chrono::milliseconds(1));
  }
  if (read_.reader.mirrors().options().automatic && relays() && is_plain_get(read_)) {
    read_.get_subject = read_.sizes.subject_of(query.key, call.metadata());
  }
  return true;
}

void RangeHandler::on_can_send() {
  if (auto* const member = std::get_if<MemberRead>(&phase_)) member->on_can_send();
  if (auto* const writer = std::get_if<rpc::ResponseWriter>(&phase_)) writer->write();
}

// ---- The facts

mirror::Facts RangeHandler::gather_facts(Mirror* mirror) {
  const etcd::RangeQuery& query = read_.query;
  mirror::Reader& reader = read_.reader;
  mirror::Facts facts{
      .mirrored = mirror != nullptr,
      .member_answers = member_answered_ ? *member_answered_ : reader.member_answers(),
      .saturated = read_.questions.saturated(),
      .request =
          query.serializable ? mirror::Request::kSerializable : mirror::Request::kLinearizable,
      .permission = permission_,
      .reply = outcome_.reply,
      .revisions = {.requested = std::max<int64_t>(query.revision, 0),
                    .needed = needed_revision_,
                    .asked = asked_revision_,
                    .proven = outcome_.header.revision},
      .small_get = read_.get_subject && read_.sizes.expected(*read_.get_subject) &&
                   read_.questions.can_share()};
  if (read_.max_age_ms) {
    const bool met = mirror != nullptr && reader.age_ms(*mirror) <= *read_.max_age_ms;
    facts.bound = met ? mirror::Bound::kMet : mirror::Bound::kExceeded;
  }
  if (mirror == nullptr) {
    if (!query.serializable) return facts;
    facts.obstacle = reader.mirrors().demand.obstacle(query.range()).value_or(facts.obstacle);
    return facts;
  }
  const uint64_t now_ms = read_.now_ms();
  const uint64_t age_ms = reader.age_ms(*mirror);
  const uint64_t max_stale_ms = reader.mirrors().options().max_stale_ms;
  const uint64_t cut_off_ms = mirror->cut_off_since_ms();
  facts.condition = mirror->condition();
  facts.automatic = mirror->automatic();
  facts.can_reach = mirror->can_reach();
  facts.through_proxy = mirror->through_proxy();
  facts.overdue = mirror->overdue(now_ms);
  facts.unconfirmed = age_ms > kOldMs;
  // A borrowed mirror has no credentials for a check while it is not read.
  facts.unchecked = has_rested(*mirror, now_ms) || (mirror->borrowed() && facts.unconfirmed);
  facts.expired = max_stale_ms != 0 && age_ms > max_stale_ms;
  facts.disputed = mirror->disputed(now_ms);
  facts.requires_leader = rpc::find(read_.call.metadata(), "hasleader") == "true";
  facts.may_wait = !wait_failed_ && (cut_off_ms == 0 || now_ms < cut_off_ms + Mirror::kDeliveryMs);
  facts.lacks_write = mirror->awaits_change(now_ms);
  if (!facts.linearizable()) {
    gather_for_permission(*mirror, facts);
  } else if (facts.reply != Reply::kProven) {
    gather_for_proof(*mirror, facts);
  }
  return facts;
}

void RangeHandler::gather_for_proof(Mirror& mirror, mirror::Facts& facts) {
  const rpc::Metadata& metadata = read_.call.metadata();
  const etcd::KeyRange range = read_.query.range();
  const bool refused = read_.authorizer.was_refused(metadata, range);
  facts.proof = mirror::measure_proof(read_.reader.view(mirror).tree, read_.query);
  facts.proof.doubted = mirror.wants_proof();
  facts.proof.shareable = !refused && read_.questions.can_share();
  facts.proof.whole = !refused && read_.questions.crowded() &&
                      mirror.store.keys() <= mirror::kCheapProofKeys &&
                      mirror.store.view_bytes() <= mirror::kCheapProofBytes &&
                      read_.authorizer.may_ask_for_all(metadata, mirror, range);
}

void RangeHandler::gather_for_permission(Mirror& mirror, mirror::Facts& facts) {
  const rpc::Metadata& metadata = read_.call.metadata();
  const etcd::KeyRange range = read_.query.range();
  const mirror::Store& store = mirror.store;
  if (permission_ == Permission::kUnchecked) {
    std::optional<PermittedAt> known = read_.authorizer.allows(metadata, range);
    if (!known) known = read_.authorizer.allows_in_outage(metadata, mirror, range);
    if (known) permit(*known);
  } else if (permission_ == Permission::kAnonymous) {
    permitted_.asked_ms = std::max(permitted_.asked_ms, store.anonymous_ms());
    permitted_.revision = std::max(permitted_.revision, store.anonymous_revision());
  }
  facts.permission = permission_;
  mirror::Revisions& at = facts.revisions;
  const mirror::View& view = read_.reader.view(mirror);
  at.mirror = view.revision;
  at.permitted = permitted_.revision;
  std::optional<mirror::Tree> older;
  if (at.requested != 0 && at.requested != at.mirror) {
    older = store.at(at.requested);
    if (!older) at.oldest = at.mirror;
  }
  if (permission_ == Permission::kUnchecked || facts.condition.state() == State::kFromDisk) return;
  // In an outage nobody can be asked, and a key's absence shows no value.
  using enum mirror::Store::Deletions;
  facts.changed =
      !covers(permitted_, store, older ? *older : view.tree, older ? at.requested : at.mirror,
              range, facts.member_answers ? kRuledOut : kUnlessUnknown);
  if (!facts.changed) return;
  at.oldest = std::max(at.oldest, store.horizon());
  at.shown = std::max(read_.reader.highest_seen(), store.shown_revision());
  const uint64_t age_ms = read_.now_ms() - std::min(read_.now_ms(), permitted_.asked_ms);
  const uint64_t max_stale_ms = read_.reader.mirrors().options().max_stale_ms;
  facts.permission_expired = age_ms > read_.max_age_ms.value_or(UINT64_MAX) ||
                             (max_stale_ms != 0 && age_ms > max_stale_ms);
}

void RangeHandler::permit(PermittedAt at) {
  permitted_ = at;
  if (permission_ == Permission::kUnchecked) permission_ = Permission::kGranted;
}

// ---- The phases

void RangeHandler::act() {
  phase_.emplace<Idle>();
  Mirror* const mirror = read_.find_mirror();  // it may have changed or gone during a wait
  const mirror::Decision decision = mirror::decide(gather_facts(mirror));
  if (decision.action == Action::kShare || decision.action == Action::kForward) {
    // Otherwise the client's next read would find the mirror behind again.
    if (mirror != nullptr && decision.reason == Forwarded::kStale) mirror->want(needed_revision_);
    return forward(decision, mirror != nullptr);
  }
  CHECK(mirror != nullptr && decision.action != Action::kProbe);
  if (decision.action == Action::kServe) return serve(*mirror, decision.revision);
  if (started_us_ == 0) started_us_ = read_.reader.executor().now_us();
  if (decision.action == Action::kAuthorize) {
    asked_revision_ = mirror->store.revision();
    phase_.emplace<Authorizing>(*this, *mirror);
  } else if (decision.action == Action::kHold) {
    phase_.emplace<CatchingUp>(*this, *mirror, decision.revision);
  } else {
    phase_.emplace<ReadProof>(read_, *mirror, decision.action, [this](ReadProof::Outcome outcome) {
      outcome_ = std::move(outcome);
      act();
    });
  }
}

RangeHandler::Authorizing::Authorizing(RangeHandler& handler, const Mirror& mirror)
    : handler_(handler), asked_ms_(handler.read_.now_ms()) {
  const Read& read = handler.read_;
  read.authorizer.ask(read.call.metadata(), mirror, read.query.range(), /*serializable=*/true,
                      *this);
}

void RangeHandler::Authorizing::on_authorized(const etcd::ResponseHeader& header) {
  Mirror* const mirror = handler_.read_.find_mirror();
  if (header.revision == 0) {
    handler_.outcome_.reply = Reply::kRefused;
    return handler_.act();
  }
  if (mirror != nullptr && mirror->verified()) mirror->set_identity(header);  // for its term
  if (mirror != nullptr && handler_.permission_ == Permission::kAnonymous) {
    mirror->store.note_anonymous_access(header.revision, asked_ms_);
  }
  handler_.permit({header.revision, grant().version, asked_ms_});
  handler_.member_answered_ = true;
  handler_.act();
}

void RangeHandler::Authorizing::on_stale_permission() {
  const Read& read = handler_.read_;
  const Mirror* const mirror = read.find_mirror();
  // If the mirror was confirmed meanwhile, a member is there to decide.
  if (mirror == nullptr || std::cmp_greater(mirror->fresh_ms(), handler_.started_us_ / 1000)) {
    return on_authorized({});
  }
  handler_.permit(read.authorizer.stale_permission(read.call.metadata(), read.query.range())
                      .value_or(handler_.permitted_));
  handler_.member_answered_ = false;
  handler_.act();
}

RangeHandler::CatchingUp::CatchingUp(RangeHandler& handler, Mirror& mirror, int64_t revision)
    : handler_(handler) {
  handler.read_.reader.wait_for(mirror, revision, *this);
}

void RangeHandler::CatchingUp::on_reached(const Status& status) {
  if (status.ok()) {
    handler_.needed_revision_ = awaited_revision();  // after a restore, it may be lower
  } else {
    handler_.wait_failed_ = true;
    handler_.member_answered_.reset();
  }
  handler_.act();
}

void RangeHandler::forward(const mirror::Decision& decision, bool mirrored) {
  const Forwarded reason = decision.reason;
  if (read_.counted) read_.reader.metrics().forwarded[static_cast<size_t>(reason)].add();
  needed_revision_ = std::max(needed_revision_, decision.revision);
  const bool eligible = reason == Forwarded::kRevision || reason == Forwarded::kLinearizable;
  ask_member(decision, /*bypass=*/!read_.supported || (mirrored && !eligible));
}

void RangeHandler::ask_member(const mirror::Decision& decision, bool bypass) {
  MemberRead::Owner& owner = *this;
  phase_.emplace<MemberRead>(read_, owner, decision, bypass);
}

void RangeHandler::on_revoked(bool available) {
  if (available) {
    outcome_.reply = Reply::kOutdated;
  } else {
    member_answered_ = false;
  }
  act();
}

// ---- The mirror's answer

bool RangeHandler::must_await_turn(const mirror::Tree& tree) {
  constexpr size_t kFewKeys = 16;
  const etcd::RangeQuery& query = read_.query;
  if (had_turn_ || query.range().point() || query.count_only) return false;
  had_turn_ = tree.count(query.range()) > kFewKeys &&
              !read_.reader.lists().begin(phase_.emplace<AwaitingTurn>(*this));
  return had_turn_;
}

void RangeHandler::serve(Mirror& mirror, int64_t revision) {
  const uint64_t now_ms = read_.now_ms();
  const uint64_t age_ms = read_.reader.age_ms(mirror);
  if (outcome_.reply == Reply::kProven) {
    if (must_await_turn(outcome_.keys)) return;
    // The mirror may not be there yet, and the client's next read must not go back.
    read_.raise_floor(revision);
    const uint64_t waited_ms = (read_.reader.executor().now_us() - started_us_) / 1000;
    return send_answer(mirror, std::exchange(outcome_.keys, {}), outcome_.header,
                       std::min(age_ms, waited_ms), std::min(age_ms, waited_ms) > kOldMs);
  }
  const mirror::View& view = read_.reader.view(mirror);
  if (must_await_turn(view.tree)) return;
  const int64_t shown = read_.query.revision > 0 ? read_.query.revision : revision;
  std::optional<mirror::Tree> older;
  if (shown != view.revision) {
    older = mirror.store.at(shown);
    // Another loop has just shortened the window.
    if (!older) return forward({.action = Action::kForward, .reason = Forwarded::kRevision}, true);
  }
  mirror.store.note_shown(revision);
  const uint64_t permitted_age_ms =
      revision < view.revision ? now_ms - std::min(now_ms, permitted_.asked_ms) : 0;
  send_answer(mirror, older ? *older : view.tree, mirror.header(revision),
              std::max(age_ms, permitted_age_ms),
              permitted_age_ms > kOldMs || (age_ms > kOldMs && !has_rested(mirror, now_ms)));
}

void RangeHandler::send_answer(Mirror& mirror, const mirror::Tree& tree,
                               const etcd::ResponseHeader& header, uint64_t age_ms, bool old) {
  read_.reader.count_read(mirror);
  const mirror::Metrics& metrics = read_.reader.metrics();
  if (started_us_ != 0) {
    const uint64_t waited_us = read_.reader.executor().now_us() - started_us_;
    metrics.probe_seconds.observe(static_cast<double>(waited_us) / 1e6);
  }
  if (read_.counted) {
    (started_us_ != 0 ? metrics.stale_wait : metrics.hit).add();
    metrics.cache_hits.add();
  }
  rpc::Metadata initial;
  if (read_.max_age_ms || old || mirror.state() == State::kFromDisk) {
    initial = {{"x-gatehouse-source", "mirror"},
               {"x-gatehouse-age", std::to_string(age_ms) + "ms"}};
  }
  if (gateway::is_rest(read_.call.peer())) initial.emplace_back(etcd::kCacheHeader, "hit");
  if (!initial.empty()) read_.call.send_initial_metadata(initial);
  answer_from(mirror, tree, header);
}

void RangeHandler::answer_from(Mirror& mirror, const mirror::Tree& tree,
                               const etcd::ResponseHeader& header) {
  constexpr size_t kKeptBytes = size_t{1} << 20;
  constexpr size_t kCopiedBytes = size_t{32} << 10;
  const etcd::RangeQuery& query = read_.query;
  rpc::ServerCall& call = read_.call;
  thread_local std::string response;
  response.clear();
  etcd::append_header(response, header);
  const size_t header_bytes = response.size();
  const bool with_lease = mirror.keys_only_with_lease();
  // Most responses are small, so try that first, unless it could mean sorting twice.
  if (mirror::needs_sorting(query) ||
      !mirror::append_range_fields(tree, query, with_lease, response, rpc::max_built_bytes())) {
    response.resize(header_bytes);
    mirror::RangeCursor cursor(tree, query, with_lease);
    if (cursor.size() > rpc::max_built_bytes()) {
      read_.reader.count_saved(mirror, cursor.size());
      read_.count_served(cursor.size());
      rpc::ResponseWriter::Response large{
          response, std::make_unique<MirrorSource>(std::move(cursor)), nullptr};
      const auto finish = [&call](const Status& status) { call.finish(status); };
      return phase_.emplace<rpc::ResponseWriter>(call, std::move(large), finish).write();
    }
    cursor.read(SIZE_MAX, response);
  }
  read_.reader.count_saved(mirror, response.size());
  read_.count_served(response.size());
  // A list is given away rather than copied, if it fills the memory that would go with it.
  if (response.size() > kCopiedBytes && 2 * response.size() >= response.capacity()) {
    std::vector<std::string> whole(1);
    whole.front().swap(response);
    response.reserve(std::min(whole.front().size(), kKeptBytes));
    call.send_pieces(std::move(whole));
  } else {
    call.send(response);
  }
  call.finish(Status());
  if (response.capacity() > kKeptBytes) std::string().swap(response);
}

}  // namespace gatehouse::proxy::api
