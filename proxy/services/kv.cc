#include "proxy/services/kv.h"

#include <algorithm>
#include <chrono>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "common/base/duration.h"
#include "common/codec/proto_fields.h"
#include "common/rpc/response_writer.h"
#include "etcd/fields.h"
#include "etcd/gateway/peer.h"
#include "etcd/range_query.h"
#include "etcd/response_header.h"
#include "etcd/usage/forwarded.h"
#include "proxy/mirror/decision.h"
#include "proxy/mirror/range.h"

namespace gatehouse::services {

namespace {

using etcd::fields::RangeStreamResponse;
using mirror::Forwarded;
using mirror::Mirror;
using mirror::Permission;
using mirror::RangeQuery;
using mirror::Reader;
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

class Range : public rpc::ServerHandler,
              private Reader::Waiter,
              private Misses::Waiter,
              private Authorizer::Waiter,
              private env::PacedWork::Item {
 public:
  Range(rpc::ServerCall& call, const ReadSources& sources)
      : call_(call),
        reader_(sources.reader),
        misses_(sources.misses),
        authorizer_(sources.authorizer),
        concurrent_reads_(sources.concurrent),
        permission_(has_credentials(call.metadata()) ? Permission::kUnchecked
                                                     : Permission::kAnonymous) {}
  ~Range() override { abandon(); }

  void on_message(std::string_view message) override { request_.assign(message); }

  void on_half_close() override {
    if (!etcd::parse_range_request(request_, query_) || !mirror::answerable(query_) ||
        !can_answer() || (authenticated() && query_.range().empty())) {
      return forward(Forwarded::kUnsupported);
    }
    mirror_ = reader_.find(query_.range());
    if (!query_.serializable && reader_.mirrors().options().automatic) {
      ticket_.emplace(concurrent_reads_, call_.metadata(), mirror_ != nullptr);
      concurrent_ = ticket_->can_share_probe();
    }
    if (mirror_ == nullptr) return forward(why_unmirrored());
    const uint64_t now_ms = reader_.executor().now_ms();
    if (const auto bound = rpc::find(call_.metadata(), kMaxStaleness); bound && has_contents()) {
      const Result<std::chrono::nanoseconds> parsed = parse_duration(*bound);
      if (!parsed.ok() || parsed->count() < 0) {
        return call_.finish(invalid_argument(std::string(kMaxStaleness) +
                                             ": not a duration such as 500ms"));
      }
      bounded_ = true;
      max_age_ms_ = static_cast<uint64_t>(*parsed / std::chrono::milliseconds(1));
      query_.serializable = reader_.age_ms(*mirror_) <= max_age_ms_;
    }
    if (query_.serializable) {
      needed_ =
          std::max(reader_.floor_of(gateway::session_of(call_.peer())), mirror_->written(now_ms));
      if (gateway::is_rest(call_.peer())) needed_ = std::max(needed_, mirror_->rest_floor.get());
    } else if (mirror_->automatic() && !concurrent_) {
      worth_probe_ =
          bounded_ || rows_exceed(mirror_->store.view()->tree, query_, mirror::kSmallBytes);
    }
    act();
  }

  void on_can_send() override {
    if (writer_) writer_->write();
    if (relayed_) relayed_->on_client_can_send();
  }
  void on_cancel(const Status&) override { abandon(); }

 protected:
  // Whether a mirror could answer what is asked.
  virtual bool can_answer() const { return true; }

  // Sends what is asked for, out of the tree, which is there until the end of the turn.
  virtual void answer_from(const mirror::Tree& tree, int64_t revision) {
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
        return stream({response, std::make_unique<MirrorSource>(std::move(cursor)), nullptr}, {});
      }
      cursor.read(SIZE_MAX, response);
    }
    reader_.count_saved(*mirror_, response.size());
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

  virtual void ask_member(std::string_view request, bool bypass) {
    const bool joined =
        misses_.ask(usage::forwarded_metadata(call_.metadata(), call_.peer().address), request,
                    query_.serializable && !bounded_ && !linearized_, *this);
    if (joined) ticket_.reset();  // identical reads need no mirror to share a call
    const mirror::Metrics& metrics = reader_.metrics();
    (joined ? metrics.joined : bypass ? metrics.bypass : metrics.miss).add();
    metrics.cache_misses.add();
  }

  // A member's RangeResponse.
  virtual void hand_on(std::string_view response) { call_.send(response); }

  // A member has accepted the forwarded read, and answered with `bytes`.
  void note_demand(size_t bytes) {
    if (!use_) return;
    reader_.mirrors().note_forwarded(*std::exchange(use_, std::nullopt), query_.range(), bytes,
                                     reader_.find(query_.range()), call_.metadata(),
                                     reader_.executor().now_ms());
  }

  rpc::ServerCall& call_;
  Reader& reader_;
  std::string request_;
  RangeQuery query_;  // views into request_
  Mirror* mirror_ = nullptr;

 private:
  static constexpr size_t kKeptBytes = 1024 * 1024;
  static constexpr size_t kCopiedBytes = size_t{32} * 1024;
  static constexpr size_t kFewKeys = 16;

  void abandon() {
    reader_.cancel(*this);
    misses_.cancel(*this);
    authorizer_.cancel(*this);
    leave();
    patience_.reset();
    writer_.reset();
    relayed_.reset();
  }

  void stream(rpc::ResponseWriter::Response response, const rpc::Metadata& trailing) {
    writer_ = std::make_unique<rpc::ResponseWriter>(
        call_, std::move(response),
        [this, trailing](const Status& status) { call_.finish(status, trailing); });
    writer_->write();
  }

  bool authenticated() const { return permission_ != Permission::kAnonymous; }
  bool has_contents() const {
    return mirror_->serving(authenticated()) ||
           (!authenticated() && mirror_->state() == State::kFromDisk);
  }
  bool rested(uint64_t now_ms) const {
    return mirror_->rested_ms() != 0 && now_ms < mirror_->rested_ms() + kOldMs;
  }

  mirror::Facts gather_facts() {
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
    return {.condition = mirror_->condition(),
            .automatic = mirror_->automatic(),
            .borrowed = mirror_->borrowed(),
            .can_reach = mirror_->can_reach(),
            .lossy = !mirror_->watch_trusted(),
            .rested = rested(now_ms),
            .unconfirmed = age_ms > kOldMs,
            .expired = max_stale_ms != 0 && age_ms > max_stale_ms,
            .member_answers = member_answered_ ? *member_answered_ : reader_.member_answers(),
            .disputed = mirror_->disputed(now_ms),
            .request = query_.serializable ? mirror::Request::kSerializable
                                           : mirror::Request::kLinearizable,
            .permission = permission_,
            .requires_leader = rpc::find(call_.metadata(), "hasleader") == "true",
            .older = query_.revision > 0 && query_.revision != revision,
            .worth_probe = worth_probe_,
            .concurrent = concurrent_,
            .probed = probed_,
            .behind = needed_ > revision,
            .lacks_write = mirror_->awaits_change(now_ms),
            .may_wait =
                !wait_failed_ && (cut_off_ms == 0 || now_ms < cut_off_ms + Mirror::kDeliveryMs)};
  }

  // After each wait, because the mirror may have changed or gone.
  void proceed() {
    mirror_ = reader_.find(query_.range());
    mirror_ != nullptr ? act() : forward(why_unmirrored());
  }

  void act() {
    const mirror::Decision decision = mirror::decide(gather_facts());
    if (decision.action == mirror::Action::kServe) return answer();
    if (decision.action == mirror::Action::kForward) {
      // Otherwise the client's next read would find the mirror behind again.
      if (decision.reason == Forwarded::kStale) mirror_->want(needed_);
      return forward(decision);
    }
    if (started_us_ == 0) started_us_ = reader_.executor().now_us();
    if (decision.action == mirror::Action::kHold) return hold();
    if (decision.action == mirror::Action::kProbe) {
      return reader_.wait_current(*mirror_, *this, std::max<int64_t>(query_.revision, 0));
    }
    authorize();
  }

  void authorize() {
    if (started_us_ == 0) started_us_ = reader_.executor().now_us();
    if (!query_.serializable) mirror_->expect_probe(reader_.executor().now_ms());
    asked_at_ = mirror_->store.revision();
    asked_ms_ = reader_.executor().now_ms();
    authorizer_.ask(call_.metadata(), *mirror_, query_.range(), query_.serializable, *this);
  }

  void permit(PermittedAt at) {
    permitted_ = at;
    if (authenticated()) permission_ = Permission::kGranted;
  }

  bool may_show(const mirror::Tree& tree, int64_t revision) {
    if (!authenticated()) {
      if (mirror_->state() == State::kFromDisk) return true;
      // The probe of a linearizable read was anonymous too.
      if (!query_.serializable) mirror_->store.note_anonymous_access(needed_);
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
  void answer_within_permission() {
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

  void hold() {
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
  uint64_t waited_ms() const { return (reader_.executor().now_us() - started_us_) / 1000; }
  bool is_impatient() const { return concurrent_ && !bounded_ && mirror_->automatic(); }

  // Authorizer::Waiter
  void on_authorized(const etcd::ResponseHeader& header) override {
    if (header.revision == 0) return forward(Forwarded::kUnauthorized);
    Mirror* const mirror = reader_.find(query_.range());
    if (mirror != nullptr && mirror->verified()) mirror->set_identity(header);  // for its term
    if (mirror != nullptr && !authenticated())
      mirror->store.note_anonymous_access(header.revision, asked_ms_);
    permit({header.revision, grant().version, asked_ms_});
    member_answered_ = true;
    if (!query_.serializable) {
      // It gets what a member would have read then. The permission may not cover later writes.
      as_of_ = needed_ = header.revision;
      probed_ = query_.revision <= 0;
    }
    proceed();
  }
  void on_stale_permission() override {
    const Mirror* const mirror = reader_.find(query_.range());
    // If the mirror was confirmed meanwhile, a member is there to decide.
    if (mirror == nullptr || mirror->fresh_ms() > static_cast<int64_t>(started_us_ / 1000)) {
      return forward(Forwarded::kUnauthorized);
    }
    permit(authorizer_.stale_permission(call_.metadata(), query_.range()).value_or(permitted_));
    member_answered_ = false;
    proceed();
  }

  // Reader::Waiter
  bool needs_contents() const override { return probed_ || !is_impatient(); }
  void on_reached(const Status& status) override {
    if (status.ok()) {
      needed_ = awaited_revision();
      probed_ = true;
    } else {
      wait_failed_ = true;
      member_answered_.reset();
    }
    proceed();
  }

  // env::PacedWork::Item
  void on_turn() override { proceed(); }

  Forwarded why_unmirrored() const {
    if (query_.revision > 0) return Forwarded::kRevision;
    if (!query_.serializable && !concurrent_) return Forwarded::kLinearizable;
    return reader_.mirrors().demand.obstacle(query_.range()).value_or(Forwarded::kUnmirrored);
  }

  mirror::Demand::Use use_of_a_mirror() const {
    using Use = mirror::Demand::Use;
    if (query_.revision != 0) return Use::kNone;
    if (!query_.serializable && !rpc::find(call_.metadata(), kMaxStaleness)) {
      return concurrent_ ? Use::kConcurrentRead : Use::kLinearizableRead;
    }
    const bool partial = (query_.limit > 0 && !query_.range().point()) || query_.keys_only ||
                         query_.count_only || query_.filtered();
    return partial ? Use::kPartialRead : Use::kRead;
  }

  void forward(Forwarded reason) { forward({mirror::Action::kForward, reason}); }
  void forward(const mirror::Decision& decision) {
    const Forwarded reason = decision.reason;
    reader_.metrics().forwarded[static_cast<size_t>(reason)].add();
    const bool supported = reason != Forwarded::kUnsupported;
    if (supported) use_ = use_of_a_mirror();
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

  void answer() {
    const mirror::View& view = reader_.view(*mirror_);
    if (!paced_ && !query_.range().point() && !query_.count_only &&
        view.tree.count(query_.range()) > kFewKeys && !reader_.lists().begin(*this)) {
      paced_ = true;
      return;
    }
    const int64_t now = as_of_ != 0 ? as_of_ : view.revision;
    const int64_t revision = query_.revision > 0 ? query_.revision : now;
    std::optional<mirror::Tree> older;
    if (revision != view.revision) {
      if (revision <= now) older = mirror_->store.at(revision);
      if (!older) return forward(Forwarded::kRevision);
    }
    if (!may_show(older ? *older : view.tree, revision)) return answer_within_permission();
    mirror_->store.note_shown(now);
    if (!query_.serializable) mirror_->confirm(needed_, started_us_ / 1000);
    return_ticket(needed_);

    const mirror::Metrics& metrics = reader_.metrics();
    if (started_us_ != 0) {
      metrics.probe_seconds.observe(
          static_cast<double>(reader_.executor().now_us() - started_us_) / 1e6);
    }
    (started_us_ != 0 ? metrics.stale_wait : metrics.hit).add();
    metrics.cache_hits.add();
    const uint64_t age_ms = std::max(reader_.age_ms(*mirror_), permitted_age_ms_);
    const bool old =
        permitted_age_ms_ > kOldMs || (age_ms > kOldMs && !rested(reader_.executor().now_ms()));
    if (bounded_ || old || mirror_->state() == State::kFromDisk) {
      call_.send_initial_metadata({{"x-gatehouse-source", "mirror"},
                                   {"x-gatehouse-age", std::to_string(age_ms) + "ms"}});
    }
    answer_from(older ? *older : view.tree, now);
  }

  // Misses::Waiter
  void on_metadata(const rpc::Metadata& metadata) override { before_answer_ = metadata; }
  void on_answer(const rpc::CallResult& result, std::string_view response) override {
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
  int64_t seen_revision() const override { return reader_.highest_seen(); }
  bool wait_for_ready() const override { return !call_.in_process() && !revocable_; }
  std::optional<uint64_t> deadline_ms() const override { return call_.deadline_ms(); }
  bool accepts_large() const override { return true; }
  void on_relay(std::unique_ptr<MemberCall>&& call, std::string_view first_part) override {
    begin_member_response(first_part, call->size());
    relayed_ = std::move(call);
    relayed_->relay_to(call_);
  }
  void on_shared(const Misses::SharedResponse& response) override {
    begin_member_response(*response.bytes, response.bytes->size());
    stream({{}, std::make_unique<rpc::BufferSource>(response.bytes), response.memory},
           response.trailing);
  }

  void begin_member_response(std::string_view response, size_t size) {
    if (bounded_) before_answer_.emplace_back("x-gatehouse-source", "member");
    if (!before_answer_.empty()) call_.send_initial_metadata(before_answer_);
    const int64_t revision = etcd::header_revision(response);
    reader_.raise_floor(gateway::session_of(call_.peer()), revision);
    if (Mirror* const mirror = authenticated() ? nullptr : reader_.find(query_.range())) {
      mirror->store.note_anonymous_access(revision);
    }
    return_ticket(revision);
    note_demand(size);
    if (mirror_ == nullptr || query_.serializable) return;
    // After a restore, the client's next serializable read must not return the former data.
    Mirror* const mirror = reader_.find(query_.range());  // it may have been replaced
    if (mirror != nullptr) mirror->note_quorum(reader_.executor().now_ms());
  }

  void return_ticket(int64_t revision) {
    if (ticket_ && !bounded_) concurrent_reads_.note_revision(revision);
    ticket_.reset();
  }

  Misses& misses_;
  Authorizer& authorizer_;
  ConcurrentReads& concurrent_reads_;
  std::optional<ConcurrentReads::Ticket> ticket_;  // of a linearizable read, until it is answered
  Permission permission_;
  PermittedAt permitted_;
  int64_t asked_at_ = 0;  // the mirror's revision when a member was asked for the permission
  uint64_t asked_ms_ = 0;
  uint64_t permitted_age_ms_ = 0;     // of an answer as of the permission's revision
  uint64_t max_age_ms_ = UINT64_MAX;  // the client's bound
  int64_t needed_ = 0;       // the least revision that the mirror must have
  int64_t as_of_ = 0;        // the revision as of which the caller may read; 0: any
  uint64_t started_us_ = 0;  // 0: did not wait
  bool bounded_ = false;
  bool worth_probe_ = false;
  bool concurrent_ = false;
  bool probed_ = false;
  bool wait_failed_ = false;
  bool paced_ = false;                   // it has waited for its turn
  std::optional<env::Timer> patience_;
  std::optional<bool> member_answered_;  // the last question of this read
  // Of a forwarded read.
  bool revocable_ = false;
  bool linearized_ = false;
  std::optional<mirror::Demand::Use> use_;
  rpc::Metadata before_answer_;
  std::unique_ptr<rpc::ResponseWriter> writer_;
  std::unique_ptr<MemberCall> relayed_;
};

// The same answer in pieces, each when the client has room for it: keys in order, and with the last
// the header, count and "more".
class RangeStream final : public Range {
 public:
  RangeStream(rpc::ServerCall& call, const ReadSources& sources, const Rpc& rpc,
              upstream::Upstream& upstream, UpstreamLimits limits)
      : Range(call, sources), rpc_(rpc), upstream_(upstream), limits_(limits) {}

  void on_can_send() override {
    if (member_side_) return member_side_->on_can_send();
    if (pieces_ || sorted_) pump();
  }
  void on_cancel(const Status& why) override {
    if (member_side_) member_side_->on_cancel(why);
    pieces_.reset();
    Range::on_cancel(why);
  }

 private:
  static constexpr size_t kPieceBytes = rpc::kPartWindowBytes;

  bool accepts_large() const override { return false; }

  // The rest has no such answer: a member says so.
  bool can_answer() const override {
    if (!mirror::streamable(query_)) return false;
    const Mirror* mirror = reader_.find(query_.range());
    return mirror == nullptr || mirror->members_stream() || adds_streams(*mirror);
  }

  // Whether there are streams though the members have none. A mirror that made itself may go again:
  // if it added them, they would come and go.
  static bool adds_streams(const Mirror& mirror) {
    return !mirror.automatic() && !mirror.members_stream();
  }

  void answer_from(const mirror::Tree& tree, int64_t revision) override {
    etcd::append_header(header_, mirror_->header(revision));
    if (query_.sort_target != 0) {
      sorted_.emplace(tree, query_, mirror_->keys_only_with_lease());
    } else {
      pieces_.emplace(tree, query_, mirror_->keys_only_with_lease());
    }
    pump();
  }

  void pump() {
    while (call_.can_send()) {
      std::string rows;
      if (sorted_ ? sorted_->read_rows(kPieceBytes, rows) : pieces_->next(kPieceBytes, rows)) {
        count_saved(rows);
        send({}, rows);
        continue;
      }
      if (pieces_) pieces_->append_totals(rows);
      count_saved(rows);
      send(header_, rows);
      return finish(Status());
    }
  }

  void count_saved(std::string_view rows) {
    if (Mirror* const mirror = reader_.find(query_.range())) mirror->count_saved(rows.size());
  }

  void finish(const Status& status) {
    pieces_.reset();
    call_.finish(status);
  }

  void send(std::string_view header, std::string_view rest) {
    std::string message;
    codec::append_tag(message, RangeStreamResponse::kRangeResponse, codec::WireType::kBytes);
    codec::append_varint(message, header.size() + rest.size());
    message.append(header).append(rest);
    call_.send(message);
  }

  void ask_member(std::string_view request, bool bypass) override {
    const mirror::MirrorList& mirrors = reader_.list();
    const bool adds = std::any_of(mirrors.begin(), mirrors.end(),
                                  [](const auto& mirror) { return adds_streams(*mirror); });
    // The whole as one piece is what members before 3.7 can do.
    if (adds && mirror::streamable(query_)) return Range::ask_member(request, bypass);
    const mirror::Metrics& metrics = reader_.metrics();
    (bypass ? metrics.bypass : metrics.miss).add();
    metrics.cache_misses.add();
    pass_on_ = passthrough_factory(
        upstream_, rpc_, limits_, nullptr,
        [this](const rpc::ServerCall&, std::string_view message) { on_member_message(message); });
    member_side_ = pass_on_(call_);
    member_side_->on_message(request);
    member_side_->on_half_close();
  }
  void hand_on(std::string_view response) override { send({}, response); }

  void on_member_message(std::string_view message) {
    received_bytes_ += message.size();
    codec::ProtoFields fields(message);
    if (!fields.next() || fields.number() != RangeStreamResponse::kRangeResponse) return;
    const int64_t revision = etcd::header_revision(fields.bytes());
    if (revision == 0) return;  // only the last piece has a header
    reader_.raise_floor(gateway::session_of(call_.peer()), revision);
    note_demand(received_bytes_);
  }

  const Rpc& rpc_;
  upstream::Upstream& upstream_;
  const UpstreamLimits limits_;
  rpc::Server::HandlerFactory pass_on_;
  std::unique_ptr<rpc::ServerHandler> member_side_;  // once a member is asked
  size_t received_bytes_ = 0;
  std::string header_;
  std::optional<mirror::RangePieces> pieces_;  // once a mirror answers, until the last is sent
  std::optional<mirror::RangeCursor> sorted_;  // the same for another order
};

}  // namespace

rpc::Server::HandlerFactory range_factory(const ReadSources& sources) {
  return [sources](rpc::ServerCall& call) { return std::make_unique<Range>(call, sources); };
}

rpc::Server::HandlerFactory range_stream_factory(const Rpc& rpc, upstream::Upstream& upstream,
                                                 const ReadSources& sources,
                                                 UpstreamLimits limits) {
  return [&rpc, &upstream, sources, limits](rpc::ServerCall& call) {
    return std::make_unique<RangeStream>(call, sources, rpc, upstream, limits);
  };
}

}  // namespace gatehouse::services
