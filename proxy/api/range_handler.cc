#include "proxy/api/range_handler.h"

#include <algorithm>
#include <chrono>
#include <utility>
#include <vector>

#include "common/base/duration.h"
#include "common/codec/proto_fields.h"
#include "etcd/access/credentials.h"
#include "etcd/access/source_headers.h"
#include "etcd/fields.h"
#include "etcd/gateway/peer.h"
#include "etcd/response_header.h"
#include "etcd/usage/forwarded.h"
#include "proxy/mirror/range.h"

namespace gatehouse::proxy::api {
namespace {

using mirror::Forwarded;
using mirror::Mirror;
using mirror::Permission;
using mirror::State;

constexpr std::string_view kMaxStaleness = "x-gatehouse-max-staleness";
// Confirmed once a second, as a rule.
constexpr uint64_t kOldMs = 3000;

class MirrorSource final : public rpc::ResponseSource {
 public:
  explicit MirrorSource(mirror::RangeCursor cursor) : cursor_(std::move(cursor)) {}
  size_t size() const override { return cursor_.size(); }
  void read(size_t fill, std::string& out) override { cursor_.read(fill, out); }

 private:
  mirror::RangeCursor cursor_;
};

}  // namespace

RangeHandler::RangeHandler(rpc::ServerCall& call, const ReadSources& sources)
    : call_(call),
      reader_(sources.reader),
      misses_(sources.misses),
      authorizer_(sources.authorizer),
      proofs_(sources.proofs),
      concurrent_reads_(sources.concurrent),
      permission_(has_credentials(call.metadata()) ? Permission::kUnchecked
                                                   : Permission::kAnonymous),
      counted_(!rpc::find(call.metadata(), etcd::kFromPage)) {}

void RangeHandler::on_half_close() {
  if (!etcd::parse_range_request(request_, query_) || !mirror::answerable(query_) ||
      !can_answer() || (authenticated() && query_.range().empty())) {
    return forward(Forwarded::kUnsupported);
  }
  mirror_ = reader_.find(query_.range());
  if (!query_.serializable && (mirror_ != nullptr || reader_.mirrors().options().automatic)) {
    ticket_.emplace(concurrent_reads_, call_.metadata(), mirror_ != nullptr);
    concurrent_ = ticket_->is_in_crowd();
  }
  if (mirror_ == nullptr) return forward(why_unmirrored());
  const uint64_t now_ms = reader_.executor().now_ms();
  if (const auto bound = rpc::find(call_.metadata(), kMaxStaleness); bound && has_contents()) {
    const Result<std::chrono::nanoseconds> parsed = parse_duration(*bound);
    if (!parsed.ok() || parsed->count() < 0) {
      return call_.finish(
          invalid_argument(std::string(kMaxStaleness) + ": not a duration such as 500ms"));
    }
    bounded_ = true;
    max_age_ms_ = static_cast<uint64_t>(*parsed / std::chrono::milliseconds(1));
    query_.serializable = reader_.age_ms(*mirror_) <= max_age_ms_;
  }
  if (query_.serializable) {
    needed_ =
        std::max(reader_.floor_of(gateway::session_of(call_.peer())), mirror_->written(now_ms));
    if (gateway::is_rest(call_.peer())) needed_ = std::max(needed_, mirror_->rest_floor.get());
  }
  act();
}

void RangeHandler::on_can_send() {
  if (writer_) writer_->write();
  if (relayed_) relayed_->on_client_can_send();
}

void RangeHandler::answer_from(const mirror::Tree& tree, int64_t revision) {
  thread_local std::string response;
  response.clear();
  etcd::append_header(response, mirror_->header(revision));
  const size_t header_bytes = response.size();
  const bool with_lease = mirror_->keys_only_with_lease();
  // Most responses are small, so try that first, unless it could mean sorting twice.
  if (mirror::needs_sorting(query_) ||
      !mirror::append_range_fields(tree, query_, with_lease, response, rpc::max_built_bytes())) {
    response.resize(header_bytes);
    mirror::RangeCursor cursor(tree, query_, with_lease);
    if (cursor.size() > rpc::max_built_bytes()) {
      reader_.count_saved(*mirror_, cursor.size());
      count_served(cursor.size());
      return stream({response, std::make_unique<MirrorSource>(std::move(cursor)), nullptr}, {});
    }
    cursor.read(SIZE_MAX, response);
  }
  reader_.count_saved(*mirror_, response.size());
  count_served(response.size());
  // A list is given away rather than copied, if it fills the memory that would go with it.
  if (response.size() > kCopiedBytes && 2 * response.size() >= response.capacity()) {
    std::vector<std::string> whole(1);
    whole.front().swap(response);
    response.reserve(std::min(whole.front().size(), kKeptBytes));
    call_.send_pieces(std::move(whole));
  } else {
    call_.send(response);
  }
  call_.finish(Status());
  if (response.capacity() > kKeptBytes) std::string().swap(response);
}

void RangeHandler::ask_member(std::string_view request, bool bypass) {
  joined_ = misses_.ask(usage::forwarded_metadata(call_.metadata(), call_.peer().address), request,
                        query_.serializable && !bounded_ && !linearized_, *this);
  if (joined_) ticket_.reset();  // identical reads need no mirror to share a call
  if (!counted_) return;
  const mirror::Metrics& metrics = reader_.metrics();
  (joined_ ? metrics.joined : bypass ? metrics.bypass : metrics.miss).add();
  metrics.cache_misses.add();
}

void RangeHandler::count_served(size_t bytes) {
  if (counted_) reader_.metrics().served_bytes.add(bytes);
}

void RangeHandler::note_demand(size_t bytes) {
  if (!use_) return;
  reader_.mirrors().note_forwarded(*std::exchange(use_, std::nullopt), query_.range(), bytes,
                                   reader_.find(query_.range()), call_.metadata(),
                                   reader_.executor().now_ms());
}

void RangeHandler::abandon() {
  reader_.cancel(*this);
  misses_.cancel(*this);
  authorizer_.cancel(*this);
  proofs_.cancel(*this);
  leave();
  patience_.reset();
  writer_.reset();
  relayed_.reset();
}

void RangeHandler::stream(rpc::ResponseWriter::Response response, const rpc::Metadata& trailing) {
  writer_ = std::make_unique<rpc::ResponseWriter>(
      call_, std::move(response),
      [this, trailing](const Status& status) { call_.finish(status, trailing); });
  writer_->write();
}

bool RangeHandler::has_contents() const {
  return mirror_->serving(authenticated()) ||
         (!authenticated() && mirror_->state() == State::kFromDisk);
}

bool RangeHandler::rested(uint64_t now_ms) const {
  return mirror_->rested_ms() != 0 && now_ms < mirror_->rested_ms() + kOldMs;
}

mirror::Check RangeHandler::choose_check(uint64_t now_ms) const {
  if (mirror_->automatic() && concurrent_reads_.paused()) return mirror::Check::kNone;
  mirror::ReadFacts facts{.automatic = mirror_->automatic(),
                          .trusted = reader_.mirrors().trusts_watch(*mirror_, now_ms),
                          .wants_proof = mirror_->wants_proof(),
                          .mirror_keys = mirror_->store.keys(),
                          .mirror_bytes = mirror_->store.view_bytes(),
                          .near = concurrent_reads_.members_are_near(),
                          .crowd = concurrent_,
                          .point = query_.range().point(),
                          .worthwhile = bounded_,
                          .past = query_.revision > 0};
  // The gets of a crowd are the hot path, and their size would change nothing.
  if (!concurrent_ || !query_.range().point()) {
    mirror::measure_read(mirror_->store.view()->tree, query_, facts);
  }
  const mirror::Check check = mirror::choose_check(facts);
  return check == mirror::Check::kProveRange && proofs_.full() ? mirror::Check::kNone : check;
}

mirror::Facts RangeHandler::gather_facts() {
  const uint64_t now_ms = reader_.executor().now_ms();
  const uint64_t age_ms = reader_.age_ms(*mirror_);
  const uint64_t max_stale_ms = reader_.mirrors().options().max_stale_ms;
  const uint64_t cut_off_ms = mirror_->cut_off_since_ms();
  const int64_t revision = mirror_->store.revision();
  if (permission_ == Permission::kUnchecked && query_.serializable) {
    std::optional<PermittedAt> known = authorizer_.allows(call_.metadata(), query_.range());
    if (!known) known = authorizer_.allows_in_outage(call_.metadata(), *mirror_, query_.range());
    if (known) permit(*known);
  }
  // The outcome of a probe stays valid unless the watch has lost its trust meanwhile.
  if (!query_.serializable &&
      (check_ != mirror::Check::kProbe || !reader_.mirrors().trusts_watch(*mirror_, now_ms))) {
    check_ = choose_check(now_ms);
  }
  return {
      .condition = mirror_->condition(),
      .automatic = mirror_->automatic(),
      .borrowed = mirror_->borrowed(),
      .can_reach = mirror_->can_reach(),
      .relayed = mirror_->relayed(),
      .overdue = mirror_->overdue(now_ms),
      .rested = rested(now_ms),
      .unconfirmed = age_ms > kOldMs,
      .expired = max_stale_ms != 0 && age_ms > max_stale_ms,
      .member_answers = member_answered_ ? *member_answered_ : reader_.member_answers(),
      .disputed = mirror_->disputed(now_ms),
      .request =
          query_.serializable ? mirror::Request::kSerializable : mirror::Request::kLinearizable,
      .permission = permission_,
      .requires_leader = rpc::find(call_.metadata(), "hasleader") == "true",
      .older = query_.revision > 0 && query_.revision != revision,
      .check = check_,
      .probed = probed(),
      .behind = needed_ > revision,
      .lacks_write = mirror_->awaits_change(now_ms),
      .may_wait = !wait_failed_ && (cut_off_ms == 0 || now_ms < cut_off_ms + Mirror::kDeliveryMs)};
}

// After each wait, because the mirror may have changed or gone.
void RangeHandler::proceed() {
  mirror_ = reader_.find(query_.range());
  mirror_ != nullptr ? act() : forward(why_unmirrored());
}

void RangeHandler::act() {
  const mirror::Decision decision = mirror::decide(gather_facts());
  if (decision.action == mirror::Action::kServe) return answer();
  if (decision.action == mirror::Action::kForward) {
    // Otherwise the client's next read would find the mirror behind again.
    if (decision.reason == Forwarded::kStale) mirror_->want(needed_);
    return forward(decision);
  }
  if (started_us_ == 0) started_us_ = reader_.executor().now_us();
  if (decision.action == mirror::Action::kHold) return hold();
  if (decision.action == mirror::Action::kProve) {
    return proofs_.ask(call_, *mirror_, query_.range(), check_, *this);
  }
  if (decision.action == mirror::Action::kProbe) {
    return reader_.wait_current(*mirror_, *this, std::max<int64_t>(query_.revision, 0));
  }
  authorize();
}

void RangeHandler::authorize() {
  if (started_us_ == 0) started_us_ = reader_.executor().now_us();
  asked_at_ = mirror_->store.revision();
  asked_ms_ = reader_.executor().now_ms();
  if (!query_.serializable && query_.revision <= 0) mirror_->expect_probe(asked_ms_);
  authorizer_.ask(call_.metadata(), *mirror_, query_.range(), query_.serializable, *this,
                  query_.serializable ? 0 : query_.revision);
}

void RangeHandler::permit(PermittedAt at) {
  permitted_ = at;
  if (authenticated()) permission_ = Permission::kGranted;
}

bool RangeHandler::may_show(const mirror::Tree& tree, int64_t revision) {
  if (!authenticated()) {
    if (mirror_->state() == State::kFromDisk) return true;
    // The probe of a linearizable read was anonymous too.
    if (!query_.serializable) mirror_->store.note_anonymous_access(probed_revision_);
    permitted_.asked_ms = std::max(permitted_.asked_ms, mirror_->store.anonymous_ms());
    permitted_.revision = std::max(permitted_.revision, mirror_->store.anonymous_revision());
  }
  // In an outage nobody can be asked, and a key's absence shows no value.
  using Deletions = mirror::Store::Deletions;
  const bool outage = query_.serializable && !member_answered_.value_or(reader_.member_answers());
  return covers(permitted_, mirror_->store, tree, revision, query_.range(),
                outage ? Deletions::kUnlessUnknown : Deletions::kRuledOut);
}

// The keys have changed since the permission was given. A member is asked once more. After that,
// or in an outage, the client gets them as they were then, unless it may have seen them newer or
// they are too old.
void RangeHandler::answer_within_permission() {
  const bool member_answers = member_answered_.value_or(reader_.member_answers());
  if (query_.serializable && member_answers) {
    if (asked_at_ == 0) return authorize();
    needed_ = std::max(needed_, asked_at_);
  } else if (query_.serializable) {
    needed_ = std::max({needed_, reader_.highest_seen(), mirror_->store.shown_revision()});
  }
  if (permitted_.revision < std::max({needed_, query_.revision, int64_t{1}})) {
    return forward({mirror::Action::kForward, Forwarded::kUnauthorized,
                    /*revocable=*/query_.serializable && member_answers});
  }
  if (query_.serializable) {
    const uint64_t now_ms = reader_.executor().now_ms();
    const uint64_t max_stale_ms = reader_.mirrors().options().max_stale_ms;
    permitted_age_ms_ = now_ms - std::min(now_ms, permitted_.asked_ms);
    if (permitted_age_ms_ > max_age_ms_ ||
        (max_stale_ms != 0 && permitted_age_ms_ > max_stale_ms)) {
      return forward({mirror::Action::kForward, Forwarded::kStale, /*revocable=*/false,
                      /*linearize=*/bounded_});
    }
  }
  as_of_ = permitted_.revision;
  answer();
}

void RangeHandler::hold() {
  reader_.wait_for(*mirror_, needed_, *this);
  if (!is_impatient() || patience_) return;
  // Its feed may be at a slow member. A forwarded read takes about as long as the probe did.
  patience_.emplace(reader_.executor(), [this] {
    if (!waiting()) return;
    reader_.cancel(*this);
    concurrent_reads_.note_lost_time(waited_ms());
    on_reached(Status(StatusCode::kDeadlineExceeded, "the mirror is behind"));
  });
  patience_->arm(waited_ms() + ConcurrentReads::kSpareMs);
}

void RangeHandler::on_authorized(const etcd::ResponseHeader& header) {
  if (header.revision == 0) return forward(Forwarded::kUnauthorized);
  Mirror* const mirror = reader_.find(query_.range());
  if (mirror != nullptr && mirror->verified()) mirror->set_identity(header);  // for its term
  if (mirror != nullptr && !authenticated())
    mirror->store.note_anonymous_access(header.revision, asked_ms_);
  permit({header.revision, grant().version, asked_ms_});
  member_answered_ = true;
  if (!query_.serializable) {
    // It gets what a member would have read then. The permission may not cover later writes.
    as_of_ = header.revision;
    on_probed(header.revision);
  }
  proceed();
}

void RangeHandler::on_stale_permission() {
  const Mirror* const mirror = reader_.find(query_.range());
  // If the mirror was confirmed meanwhile, a member is there to decide.
  if (mirror == nullptr || mirror->fresh_ms() > static_cast<int64_t>(started_us_ / 1000)) {
    return forward(Forwarded::kUnauthorized);
  }
  permit(authorizer_.stale_permission(call_.metadata(), query_.range()).value_or(permitted_));
  member_answered_ = false;
  proceed();
}

bool RangeHandler::needs_contents() const {
  return query_.serializable || probed() || (!is_impatient() && query_.revision <= 0);
}

void RangeHandler::on_reached(const Status& status) {
  if (status.ok() && query_.serializable) {
    needed_ = awaited_revision();
  } else if (status.ok()) {
    // After a new connection, a wait for a known revision becomes another probe.
    if (!probed() || awaited_revision() != needed_) on_probed(awaited_revision());
  } else {
    wait_failed_ = true;
    member_answered_.reset();
  }
  proceed();
}

// A read of the past needs no later event, but its header has the current revision.
void RangeHandler::on_probed(int64_t revision) {
  probed_revision_ = needed_ = revision;
  if (query_.revision <= 0) return;
  as_of_ = revision;
  needed_ = std::min(query_.revision, revision);
}

void RangeHandler::on_proof(const ReadProofs::Outcome& outcome) {
  if (outcome.kind == ReadProofs::Outcome::Kind::kProven) {
    proven_ = outcome;
    return answer_as_proven();
  }
  const bool refused = outcome.kind == ReadProofs::Outcome::Kind::kRefused;
  forward(refused ? Forwarded::kUnauthorized : Forwarded::kStale);
}

void RangeHandler::answer_as_proven() {
  mirror_ = reader_.find(query_.range());
  if (mirror_ == nullptr) return forward(why_unmirrored());
  if (must_await_turn(proven_.keys)) return;
  reader_.count_read(*mirror_);
  // The mirror may not be there yet, and the client's next read must not go back.
  reader_.raise_floor(gateway::session_of(call_.peer()), proven_.revision);
  send_answer(std::exchange(proven_.keys, {}), proven_.revision);
}

Forwarded RangeHandler::why_unmirrored() const {
  if (query_.revision > 0) return Forwarded::kRevision;
  if (!query_.serializable && !concurrent_) return Forwarded::kLinearizable;
  return reader_.mirrors().demand.obstacle(query_.range()).value_or(Forwarded::kUnmirrored);
}

mirror::Demand::Use RangeHandler::use_of_a_mirror() const {
  using Use = mirror::Demand::Use;
  if (query_.revision != 0) return Use::kNone;
  const bool partial = (query_.limit > 0 && !query_.range().point()) || query_.keys_only ||
                       query_.count_only || query_.filtered();
  if (!query_.serializable && !rpc::find(call_.metadata(), kMaxStaleness)) {
    if (concurrent_) return Use::kConcurrentRead;
    return partial || query_.range().point() ? Use::kLinearizableRead : Use::kLinearizableList;
  }
  return partial ? Use::kPartialRead : Use::kRead;
}

void RangeHandler::forward(const mirror::Decision& decision) {
  const Forwarded reason = decision.reason;
  if (counted_) reader_.metrics().forwarded[static_cast<size_t>(reason)].add();
  const bool supported = reason != Forwarded::kUnsupported;
  if (supported && counted_) use_ = use_of_a_mirror();
  revocable_ = decision.revocable;
  linearized_ = decision.linearize || (bounded_ && !query_.serializable);
  const bool mirrored =
      mirror_ != nullptr && reason != Forwarded::kRevision && reason != Forwarded::kLinearizable;
  if (!linearized_) return ask_member(request_, /*bypass=*/!supported || mirrored);
  // Of a field that occurs twice, the last value counts.
  std::string request = request_;
  codec::append_tag(request, etcd::fields::RangeRequest::kSerializable, codec::WireType::kVarint);
  codec::append_varint(request, 0);
  ask_member(request, mirrored);
}

bool RangeHandler::must_await_turn(const mirror::Tree& tree) {
  if (paced_ || query_.range().point() || query_.count_only) return false;
  paced_ = tree.count(query_.range()) > kFewKeys && !reader_.lists().begin(*this);
  return paced_;
}

void RangeHandler::answer() {
  const mirror::View& view = reader_.view(*mirror_);
  if (must_await_turn(view.tree)) return;
  const int64_t now = as_of_ != 0 ? as_of_ : view.revision;
  const int64_t revision = query_.revision > 0 ? query_.revision : now;
  if (revision > now) return forward(Forwarded::kRevision);
  std::optional<mirror::Tree> older;
  if (revision != view.revision) {
    older = mirror_->store.at(revision);
    if (!older) return forward(Forwarded::kRevision);
  }
  if (!may_show(older ? *older : view.tree, revision)) return answer_within_permission();
  mirror_->store.note_shown(std::min(now, view.revision));
  if (now > view.revision) reader_.raise_floor(gateway::session_of(call_.peer()), now);
  if (!query_.serializable) mirror_->confirm(probed_revision_, started_us_ / 1000);
  send_answer(older ? *older : view.tree, now);
}

void RangeHandler::send_answer(const mirror::Tree& tree, int64_t revision) {
  ticket_.reset();
  const mirror::Metrics& metrics = reader_.metrics();
  if (started_us_ != 0) {
    metrics.probe_seconds.observe(static_cast<double>(reader_.executor().now_us() - started_us_) /
                                  1e6);
  }
  if (counted_) {
    (started_us_ != 0 ? metrics.stale_wait : metrics.hit).add();
    metrics.cache_hits.add();
  }
  const uint64_t age_ms = query_.serializable
                              ? std::max(reader_.age_ms(*mirror_), permitted_age_ms_)
                              : std::min(reader_.age_ms(*mirror_), waited_ms());
  const bool old =
      permitted_age_ms_ > kOldMs || (age_ms > kOldMs && !rested(reader_.executor().now_ms()));
  rpc::Metadata initial;
  if (bounded_ || old || mirror_->state() == State::kFromDisk) {
    initial = {{"x-gatehouse-source", "mirror"},
               {"x-gatehouse-age", std::to_string(age_ms) + "ms"}};
  }
  if (gateway::is_rest(call_.peer())) initial.emplace_back(etcd::kCacheHeader, "hit");
  if (!initial.empty()) call_.send_initial_metadata(initial);
  answer_from(tree, revision);
}

void RangeHandler::on_answer(const rpc::CallResult& result, std::string_view response) {
  if (revocable_ && result.status.code() == StatusCode::kUnavailable) {
    member_answered_ = false;
    before_answer_.clear();
    return proceed();
  }
  // The mirror would not have answered with less than the client has seen.
  if (revocable_ && !linearized_ && result.status.ok() &&
      etcd::header_revision(response) < needed_ && reader_.member_answers()) {
    before_answer_.clear();
    return forward(
        {mirror::Action::kForward, Forwarded::kStale, /*revocable=*/true, /*linearize=*/true});
  }
  if (result.status.ok()) {
    begin_member_response(response, response.size());
    hand_on(response);
  } else if (!before_answer_.empty()) {
    call_.send_initial_metadata(before_answer_);
  }
  call_.finish(result.status, result.trailing);
}

void RangeHandler::on_relay(std::unique_ptr<MemberCall>&& call, std::string_view first_part) {
  begin_member_response(first_part, call->size());
  relayed_ = std::move(call);
  relayed_->relay_to(call_);
}

void RangeHandler::on_shared(const Misses::SharedResponse& response) {
  begin_member_response(*response.bytes, response.bytes->size());
  stream({{}, std::make_unique<rpc::BufferSource>(response.bytes), response.memory},
         response.trailing);
}

void RangeHandler::begin_member_response(std::string_view response, size_t size) {
  if (bounded_) before_answer_.emplace_back("x-gatehouse-source", "member");
  if (gateway::is_rest(call_.peer())) before_answer_.emplace_back(etcd::kCacheHeader, "miss");
  if (!before_answer_.empty()) call_.send_initial_metadata(before_answer_);
  const int64_t revision = etcd::header_revision(response);
  reader_.raise_floor(gateway::session_of(call_.peer()), revision);
  if (Mirror* const mirror = authenticated() ? nullptr : reader_.find(query_.range())) {
    mirror->store.note_anonymous_access(revision);
  }
  ticket_.reset();
  note_demand(size);
  if (joined_) count_served(size);
  if (mirror_ == nullptr || query_.serializable) return;
  // After a restore, the client's next serializable read must not return the former data.
  Mirror* const mirror = reader_.find(query_.range());  // it may have been replaced
  if (mirror != nullptr) mirror->note_quorum(reader_.executor().now_ms());
}

}  // namespace gatehouse::proxy::api
