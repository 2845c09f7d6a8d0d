#include "proxy/mirror/feed.h"

#include <algorithm>
#include <chrono>
#include <string>
#include <utility>

#include "common/codec/proto_fields.h"
#include "etcd/access/credentials.h"
#include "etcd/client/methods.h"
#include "etcd/errors.h"
#include "etcd/fields.h"
#include "etcd/history.h"
#include "proxy/upstream/account.h"

namespace gatehouse::mirror {

namespace {

constexpr uint64_t kCallTimeoutMs = 10'000;

bool signed_in(const upstream::Upstream& upstream) {
  const upstream::Account* const account = upstream.options().account;
  return account != nullptr && !account->token().empty();
}

}  // namespace

Feed::Feed(Mirror& mirror, FeedContext& context, size_t max_list_bytes)
    : mirror_(mirror),
      context_(context),
      mirrors_(context.mirrors),
      upstream_(context.upstream),
      executor_(upstream_.executor()),
      metrics_(context.metrics),
      wake_(std::make_shared<Wake>(executor_, [this] { on_wake(); })),
      pause_timer_(executor_, [this] { go_on(); }),
      max_list_bytes_(max_list_bytes),
      silence_timer_(executor_,
                     [this] {
                       const bool heard = mirror_.cluster_id() != 0 || mirror_.version() != 0;
                       if (!heard) answer_from_disk();
                     }),
      progress_timer_(executor_, [this] { ask_progress(); }),
      check_timer_(executor_, [this] { check(); }) {
  mirror_.set_cut_off(executor_.now_ms());
  mirror_.set_feed(wake_);
  context_.anonymous_check.add(*this);
  context_.authenticated_check.add(*this);
  list();
}

Feed::~Feed() {
  if (mirror_.reloading() && phase_ != Phase::kStopped) cancel_unverified_watchers();
  if (watch_call_) metrics_.upstream_watches.sub();
  context_.anonymous_check.remove(*this);
  context_.authenticated_check.remove(*this);
  mirror_.set_feed(nullptr);
  wake_->close();
}

// ---- the list

void Feed::list() {
  std::optional<Caller> caller = mirrors_.lister(mirror_, executor_.now_ms());
  if (!caller && mirror_.store.revision() == 0) {
    // The reader of some keys may be allowed their directory. If not, its loan is still good.
    caller = mirrors_.demand.loans.within(mirror_.range(), executor_.now_ms());
    if (caller) caller->refused = nullptr;
  }
  if (!caller || (mirror_.borrowed() && mirror_.watchers() > 0)) return stop();
  phase_ = Phase::kListing;
  listing_doubts_ = mirror_.doubts();
  listed_sources_ = {};
  ask_version();
  Listing::Owner& owner = *this;
  listing_.emplace(mirror_.range(), upstream_, *std::move(caller), owner);
}

void Feed::ask_version() {
  const std::optional<Caller> caller = mirrors_.prober(mirror_, executor_.now_ms());
  if (!caller) return;
  version_call_ = caller->call(
      upstream_, client::kStatus.path, {.deadline_ms = executor_.now_ms() + kCallTimeoutMs},
      etcd::kStatusRequestWithHistory,
      [this](const rpc::CallResult& result, std::string_view response) {
        const std::unique_ptr<rpc::ClientCall> done = std::move(version_call_);
        if (result.status.ok()) on_status(response);
        // Only releases before 3.7 with reliable progress reserve Status for root.
        if (etcd::errors::kPermissionDenied.matches(result.status) && mirror_.version() == 0) {
          mirror_.set_version(version_number("3.6.0"));
        }
        if (mirror_.by_use() && (guarded_ || cleared_revision_ != 0)) open_or_deny();
      });
}

void Feed::on_status(std::string_view response) {
  bool has_leader = false;
  codec::ProtoFields fields(response);
  while (fields.next()) {
    if (fields.number() == etcd::fields::StatusResponse::kLeader) has_leader = fields.boolean();
    if (fields.number() != etcd::fields::StatusResponse::kVersion) continue;
    mirror_.set_version(version_number(fields.bytes()));
  }
  judge_progress();
  const etcd::History history = etcd::history_of_status(response).value_or(etcd::History());
  if (has_leader && !whole_) mirror_.set_history_id(history.id);
  if (!copy_) return;
  // Without a leader, an unrelated member may be the one with the wrong data.
  const etcd::History::Ancestor* left = history.find_ancestor(copy_->history_id);
  if (left != nullptr
          ? history.origin != etcd::History::Origin::kAdopted && left->revision < copy_->revision
          : has_leader && etcd::histories_differ(history.id, copy_->history_id)) {
    drop_copy("ignoring the mirror on disk: it belongs to another history");
  }
}

bool Feed::on_page(std::string_view header, size_t bytes, size_t to_come) {
  learn(etcd::parse_header(header));
  listed_sources_.add_member(mirror_.member_id());
  // The cluster has authentication: the copy must not be served if this listing fails.
  if (signed_in(upstream_) && copy_ && !copy_->dns_only) copy_.reset();
  // There is a member to ask.
  if (mirror_.from_disk()) mirror_.set_state(State::kLoading);
  // Nobody has asked for a mirror that is made by use: it is not read to its end to find that it is
  // too large.
  return !too_large(mirror_.by_use() ? bytes + to_come : bytes);
}

void Feed::on_listed(Tree keys, int64_t revision, uint64_t asked_ms) {
  // Automatic mirrors come and go on a healthy proxy, and have a counter of their own.
  if (!mirror_.by_use() || mirror_.store.revision() != 0) metrics_.reloads.add();
  const size_t count = keys.size();
  // Until the check below says who may read this.
  if (signed_in(upstream_) || mirror_.borrowed()) mirror_.suspect();
  max_list_bytes_ = SIZE_MAX;
  const bool new_history = !mirror_.verified() || revision < mirror_.store.revision();
  mirror_.store.reset(std::move(keys), revision, new_history);
  Verifier::Owner& owner = *this;
  verifier_ = std::make_unique<Verifier>(mirror_, context_, owner, mirror_.cluster_id(),
                                         listing_->connection(), listed_sources_);
  mirror_.set_verified(listing_doubts_);
  verifier_->verify();
  end_check();
  mirror_.set_fresh(static_cast<int64_t>(asked_ms));
  mirror_.count_changes(1);
  copy_.reset();
  pause_ms_ = 0;
  whole_ = true;
  LOG_INFO(upstream_.logger(), "mirror is loaded", {"prefix", mirror_.prefix()},
           {"revision", revision}, {"keys", count});
  mirror_.tell();  // the state may be what it was, and the places of watchers are gone all the same
  watch_as(listing_->caller());
  check();
  mirrors_.demand.keeper.ring();
}

void Feed::on_list_failed(const Status& why) {
  if (is_denial(why) && mirror_.by_use()) {
    const bool borrows = mirrors_.may_borrow(mirror_.origin());
    if (borrows && listing_->caller().refused) return list();  // with the next credentials
    if (!borrows || !etcd::is_token_error(why.message())) mirror_.set_state(State::kDenied);
    return stop();
  }
  if (is_denial(why)) {
    copy_.reset();
    cancel_unverified_watchers();
    mirror_.set_state(State::kDenied);
    mirror_.set_locked_out(true);
    tell_denial(why);
  }
  pause(Phase::kListing, why.message());
}

void Feed::restore(Copy copy, uint64_t age_ms) {
  if (whole_ || mirror_.state() == State::kDenied) return;
  copy_ = std::move(copy);
  if (mirror_.version() != 0) ask_version();  // a member answered before the copy was read
  copy_fresh_ms_ = static_cast<int64_t>(executor_.now_ms() - age_ms);
  if (mirror_.cluster_id() != 0) drop_copy_unless_of(mirror_.cluster_id());
  if (phase_ == Phase::kPausing) return answer_from_disk();
  silence_timer_.arm(kSilenceMs);
}

void Feed::answer_from_disk() {
  if (!copy_ || mirror_.from_disk()) return;
  mirror_.set_identity(copy_->cluster_id, copy_->member_id, copy_->raft_term);
  mirror_.set_version(copy_->version);
  mirror_.store.reset(copy_->tree, copy_->revision);
  mirror_.set_fresh(copy_fresh_ms_);
  mirror_.set_state(copy_->dns_only ? State::kDnsOnly : State::kFromDisk);
  const auto age = static_cast<int64_t>(executor_.now_ms()) - copy_fresh_ms_;
  LOG_WARN(upstream_.logger(), "no member is reachable; serving serializable reads from disk",
           {"prefix", mirror_.prefix()}, {"revision", copy_->revision},
           {"age", std::chrono::milliseconds(age)});
}

void Feed::drop_copy_unless_of(uint64_t cluster_id) {
  if (!copy_ || copy_->cluster_id == cluster_id) return;
  drop_copy("ignoring the mirror on disk: it belongs to another cluster");
}

void Feed::drop_copy(std::string_view why) {
  LOG_WARN(upstream_.logger(), why, {"prefix", mirror_.prefix()});
  if (mirror_.from_disk()) mirror_.set_state(State::kLoading);
  copy_.reset();
}

bool Feed::too_large(size_t bytes) {
  const size_t room = std::min(max_list_bytes_, mirrors_.room_for(mirror_));
  if (bytes <= room) return false;
  if (!mirror_.by_use()) {
    LOG_WARN(upstream_.logger(), "mirror dropped: over --mirror-max-bytes",
             {"prefix", mirror_.prefix()}, {"limit", room});
  }
  end_check();
  end_watch();
  if (mirror_.reloading()) cancel_unverified_watchers();
  verifier_.reset();
  listing_.reset();
  copy_.reset();
  whole_ = false;
  mirror_.set_state(State::kTooLarge);
  mirror_.store.reset(Tree(), 0);
  pause_ms_ = kTooLargePauseMs;
  phase_ = Phase::kPausing;
  next_phase_ = Phase::kListing;
  pause_timer_.arm(kTooLargePauseMs);
  mirrors_.demand.keeper.ring();
  return true;
}

void Feed::pause(Phase then, std::string_view why) {
  phase_ = Phase::kPausing;
  next_phase_ = then;
  pause_ms_ = std::clamp(pause_ms_ * 2, kFirstPauseMs, kLongestPauseMs);
  if (!denial_told_) {
    LOG_WARN_LIMITED(upstream_.logger(), "mirror is not fed, trying again",
                     {"prefix", mirror_.prefix()}, {"error", why});
  }
  pause_timer_.arm(pause_ms_);
  if (then == Phase::kListing) answer_from_disk();
}

void Feed::go_on() {
  if (next_phase_ == Phase::kListing) return list();
  if (must_stop()) return stop();
  if (verifier_->sources().history_id() == 0) return watch();
  phase_ = Phase::kResuming;
  verifier_->check_sources();
}

// The watchers continue at the members, each with its own credentials.
void Feed::stop() {
  phase_ = Phase::kStopped;
  pause_timer_.cancel();
  end_check();
  end_watch();
  verifier_.reset();
  listing_.reset();
  // No check will follow to close it to anonymous clients.
  guarded_ = true;
  open_or_deny();
  if (!whole_) {
    cancel_unverified_watchers();
    mirror_.retire();
    mirrors_.demand.keeper.ring();
  }
  mirror_.set_locked_out(true);
  mirror_.set_reloading();  // releases the reads that wait
}

// ---- the history

void Feed::on_wake() {
  release_held();
  if (verifier_) verifier_->verify();
  ask_progress();
}

void Feed::on_unproven() {
  end_watch();
  pause_timer_.cancel();
  phase_ = Phase::kComparing;
  mirror_.set_reloading();
}

void Feed::on_verified() {
  const uint64_t id = verifier_->sources().history_id();
  if (id != 0 && id != mirror_.history_id()) {
    mirror_.set_history_id(id);
    mirror_.count_changes(1);  // for the disk
  }
  if (phase_ == Phase::kResuming) return watch();
  if (phase_ != Phase::kComparing) return;
  ask_version();
  end_check();
  watch();
  if (watch_call_) check();
}

void Feed::reload(bool replaced) {
  on_unverifiable(replaced, reload_delay_ms(upstream_.entropy(), mirror_.store.bytes()));
}

void Feed::on_unverifiable(bool replaced, uint64_t delay_ms) {
  end_watch();
  verifier_.reset();
  if (replaced) {
    LOG_WARN(upstream_.logger(),
             "the cluster's history differs from the mirror's, as after a restore; reloading",
             {"prefix", mirror_.prefix()}, {"mirror-revision", mirror_.store.revision()},
             {"delay", std::chrono::milliseconds(delay_ms)});
    metrics_.histories_lost.add();
    ++histories_lost_;
    end_check();
    whole_ = false;
    cleared_suspicions_ = UINT64_MAX;  // the new history may have authentication
    mirror_.doubt();
    mirror_.set_state(State::kLoading);
  } else {
    LOG_INFO(upstream_.logger(), "the mirror's watch cannot be resumed; reloading",
             {"prefix", mirror_.prefix()}, {"delay", std::chrono::milliseconds(delay_ms)});
  }
  mirror_.set_reloading();
  phase_ = Phase::kPausing;
  next_phase_ = Phase::kListing;
  pause_timer_.arm(delay_ms);
}

// When no list is coming. Otherwise they would wait for ever, or resume in another history.
void Feed::cancel_unverified_watchers() {
  if (mirror_.verified() || mirror_.watchers() == 0) return;
  const std::shared_ptr<const View> view = mirror_.store.view();
  mirror_.store.reset(view->tree, view->revision, /*new_history=*/true);
}

// ---- the watch

void Feed::watch() {
  const std::optional<Caller> caller = mirrors_.lister(mirror_, executor_.now_ms());
  if (caller && !must_stop()) return watch_as(*caller);
  // The verifier may be calling, and stop() would destroy it.
  phase_ = Phase::kPausing;
  next_phase_ = Phase::kWatching;
  pause_timer_.arm(0);
  check_timer_.arm(kCheckMs);
}

void Feed::watch_as(const Caller& caller) {
  phase_ = Phase::kWatching;
  watch_created_ = false;
  // Authentication was enabled during the pause: what the account may read is not for everybody.
  if (mirror_.state() == State::kServing && (signed_in(upstream_) || !caller.own)) {
    mirror_.suspect();
    check_timer_.arm(0);
  }
  metrics_.upstream_watches.add();
  watch_caller_ = caller;
  // A configured mirror, such as that of DNS, does not wait for the backlog of another.
  watch_call_ = context_.streams.watch(caller,
                                       {.range = mirror_.range(),
                                        .after = mirror_.store.revision(),
                                        .max_connection = verifier_->connection(),
                                        .shared = mirror_.by_use()},
                                       *this);
}

// A watch outlives "auth enable". After a partition, its backlog can arrive before the check that
// would close the mirror to anonymous clients.
bool Feed::must_hold(std::string_view response) const {
  return watch_created_ && mirror_.state() == State::kServing &&
         executor_.now_ms() > cleared_ms_ + 2 * kCheckMs &&
         etcd::header_revision(response) > cleared_revision_;
}

void Feed::release_held() {
  if (!held_ || must_hold(held_->bytes)) return;
  const Part part = *std::exchange(held_, std::nullopt);
  on_part(part.bytes, part.remaining);
}

void Feed::on_part(std::string_view bytes, size_t remaining) {
  if (!applier_) {
    if (must_hold(bytes)) {
      held_ = {std::string(bytes), remaining};
      if (check_timer_.armed()) check_timer_.arm(0);
      return;
    }
    applier_.emplace(mirror_.store, bytes.size() + remaining);
  }
  if (!applier_->feed(bytes)) return reload(/*replaced=*/false);
  if (remaining == 0) {
    const FeedResponse response = applier_->response();
    applier_.reset();
    take_response(response);
  }
  if (watch_call_) watch_call_->want_message();
}

void Feed::end_watch() {
  if (watch_call_) metrics_.upstream_watches.sub();
  watch_call_.reset();
  held_.reset();
  applier_.reset();
  mirror_.store.discard();
  progress_timer_.cancel();
  if (mirror_.cut_off_since_ms() == 0) mirror_.set_cut_off(executor_.now_ms());
}

void Feed::on_finish(const rpc::CallResult& result) {
  // A response beyond gRPC's size limit would fail again.
  if (watch_created_ && result.status.code() == StatusCode::kResourceExhausted) {
    return reload(/*replaced=*/false);
  }
  end_watch();
  if (watch_created_) pause_ms_ = 0;
  metrics_.resumes.add();
  pause(Phase::kWatching, result.status.message());
}

void Feed::take_response(const FeedResponse& response) {
  const etcd::ResponseHeader& header = response.header;
  const Position position = verifier_->position();
  const bool replaced = header.cluster_id != 0 && header.cluster_id != position.cluster_id;
  if (replaced || response.compact_revision != 0) return reload(replaced);
  if (response.events > 0) verifier_->sources().add_member(header.member_id);
  learn(header);
  if (response.canceled) return on_canceled(response.reason);
  if (response.created) {
    watch_created_ = true;
    watch_member_ = header.member_id;
    judge_progress();
    mirror_.set_cut_off(0);
    if (mirror_.wanted() > mirror_.store.revision()) ask_progress();
    if (response.events == 0) return;
  }
  if (response.events == 0 && response.watch_id >= 0) mirror_.tick();
  const int64_t before = mirror_.store.revision();
  publish(response);
  // Readers that wait for a later revision need not wait for the timer too.
  if (response.watch_id == -1 && mirror_.store.revision() > before) {
    progress_timer_.cancel();
    ask_progress();
  }
  drop_if_too_large();
}

void Feed::on_canceled(const std::string& reason) {
  end_watch();
  // A permission may be missing, or this member may not know the token.
  mirror_.suspect();
  upstream::Account* const account = watch_caller_.own ? upstream_.options().account : nullptr;
  if (account != nullptr && etcd::is_token_error(reason)) {
    account->on_refused(reason);
    ask_version();  // a unary call, which logs in again
  } else if (etcd::is_auth_error(reason)) {
    watch_caller_.note_refusal();
  }
  check_timer_.arm(0);
  pause(Phase::kWatching, reason.empty() ? "the watch was cancelled" : reason);
}

void Feed::publish(const FeedResponse& response) {
  const int64_t reached = response.events > 0 ? response.last_applied : response.header.revision;
  const int64_t last = std::max(mirror_.store.revision(), reached);
  metrics_.events_in.add(response.applied);
  mirror_.count_changes(response.applied);
  mirror_.store.publish(last);
  if (confirmed_revision_ != 0 && last >= confirmed_revision_) {
    mirror_.confirm(confirmed_revision_, confirmed_ms_);
    confirmed_revision_ = 0;
  }
  mirror_.tell();
}

// During an upgrade, ask_version() may have reached a newer member. Those that refuse their status
// to the proxy are all recent enough.
bool Feed::judge_progress() {
  if (!watch_call_ || !watch_created_) return false;
  if (const std::optional<upstream::MemberStatus> status = upstream_.status_of(watch_member_)) {
    mirror_.set_version(version_number(status->version));
  }
  return mirror_.progress_trusted();
}

void Feed::ask_progress() {
  if (progress_timer_.armed() || mirror_.wanted() <= mirror_.store.revision()) return;
  if (!judge_progress()) return;
  watch_call_->request_progress();
  progress_timer_.arm(kProgressMs);
}

void Feed::learn(const etcd::ResponseHeader& header) {
  if (header.cluster_id == 0) return;
  drop_copy_unless_of(header.cluster_id);
  mirror_.set_identity(header.cluster_id, header.member_id, header.raft_term);
}

}  // namespace gatehouse::mirror
