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
#include "proxy/keys/pacing.h"
#include "proxy/upstream/account.h"

namespace gatehouse::mirror {

namespace {

constexpr uint64_t kCallTimeoutMs = 10'000;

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
      silence_timer_(executor_, [this] { on_silence(); }),
      progress_timer_(executor_, [this] { ask_progress(); }),
      check_timer_(executor_, [this] { check(); }) {
  set(Condition());
  mirror_.set_feed(wake_);
  context_.anonymous_check.add(*this);
  context_.authenticated_check.add(*this);
  list();
}

Feed::~Feed() {
  if (mirror_.condition().contents == Contents::kNone) cancel_unverified_watchers();
  if (watch_call_) metrics_.upstream_watches.sub();
  context_.anonymous_check.remove(*this);
  context_.authenticated_check.remove(*this);
  mirror_.set_feed(nullptr);
  wake_->close();
}

bool Feed::signed_in() const {
  const upstream::Account* const account = upstream_.options().account;
  return account != nullptr && !account->token().empty();
}

void Feed::set(Contents contents) {
  const Condition now = mirror_.condition();
  set({contents, now.audience, now.supply});
}

void Feed::set(Audience audience) {
  const Condition now = mirror_.condition();
  set({now.contents, audience, now.supply});
}

void Feed::set(Supply supply) {
  const Condition now = mirror_.condition();
  set({now.contents, now.audience, supply});
}

// ---- the list

void Feed::list() {
  std::optional<Caller> caller = mirror_.store.revision() == 0
                                     ? mirrors_.likely_lister(mirror_, executor_.now_ms())
                                     : mirrors_.lister(mirror_, executor_.now_ms());
  if (!caller || (mirror_.borrowed() && mirror_.watchers() > 0)) return stop();
  listing_doubts_ = mirror_.doubts();
  listed_sources_ = {};
  ask_version();
  Listing::Owner& owner = *this;
  listing_.emplace(mirror_.range(), upstream_, *std::move(caller), owner, max_list_bytes_);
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
          mirror_.set_version(etcd::version_number("3.6.0"));
        }
        ask_progress();
        open_if_checked();
      });
}

void Feed::on_status(std::string_view response) {
  bool has_leader = false;
  codec::ProtoFields fields(response);
  while (fields.next()) {
    if (fields.number() == etcd::fields::StatusResponse::kLeader) has_leader = fields.boolean();
    if (fields.number() != etcd::fields::StatusResponse::kVersion) continue;
    mirror_.set_version(etcd::version_number(fields.bytes()));
  }
  judge_progress();
  const etcd::History history = etcd::history_of_status(response).value_or(etcd::History());
  if (has_leader && !listed()) mirror_.set_history_id(history.id);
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
  if (signed_in() && copy_ && !copy_->internal_only) copy_.reset();
  if (!copy_ || !mirrors_.is_internal(mirror_)) {
    stop_serving_from_disk();
  } else if (mirror_.condition().contents == Contents::kSaved) {
    set(Audience::kGuarded);  // other clients now read from the members
  }
  // An automatic mirror is not read to its end only to find that it is too large.
  return !too_large(mirror_.automatic() ? bytes + to_come : bytes);
}

void Feed::on_listed(Tree keys, int64_t revision, uint64_t asked_ms) {
  // Automatic mirrors come and go on a healthy proxy, and have a counter of their own.
  if (!mirror_.automatic() || mirror_.store.revision() != 0) metrics_.reloads.add();
  const size_t count = keys.size();
  // Until the check below says who may read this.
  if (signed_in() || mirror_.borrowed()) mirror_.suspect();
  max_list_bytes_ = SIZE_MAX;
  listed_ms_ = executor_.now_ms();
  proven_history_ = 0;
  const bool new_history = !mirror_.verified() || revision < mirror_.store.revision();
  mirror_.store.reset(std::move(keys), revision, new_history);
  // It may cost as much again before its use shows, or one large event would end it.
  if (mirror_.changes() == 0) mirror_.count_saved(mirror_.store.tree_bytes());
  Verifier::Owner& owner = *this;
  verifier_ = std::make_unique<Verifier>(mirror_, context_, owner, mirror_.cluster_id(),
                                         listing_->connection(), listed_sources_);
  const Caller caller = listing_->caller();
  listing_.reset();
  mirror_.set_verified(listing_doubts_);
  // A public mirror goes on from its disk copy without a gap. Others wait for the check below.
  if (!mirrors_.options().internal_is_public) stop_serving_from_disk();
  set({Contents::kProven, mirror_.condition().audience, Supply::kInterrupted});
  verifier_->verify();
  end_check();
  mirror_.set_fresh(static_cast<int64_t>(asked_ms));
  mirror_.count_changes(1);
  copy_.reset();
  pause_ms_ = 0;
  GATEHOUSE_LOG(upstream_.logger(), mirror_.automatic() ? log::Level::kDebug : log::Level::kInfo,
                "mirror is loaded", {"prefix", mirror_.prefix()}, {"revision", revision},
                {"keys", count});
  watch_as(caller);
  check();
  mirrors_.demand.keeper.ring();
}

void Feed::on_list_failed(const Status& why) {
  const Status error(why.code(), why.message());  // `why` belongs to the listing
  const bool replaceable = listing_->caller().refused != nullptr;
  listing_.reset();
  if (is_denial(error) && mirror_.automatic()) {
    const bool borrows = may_borrow(mirror_.origin());
    if (borrows && replaceable) return list();  // with the next credentials
    if (!borrows || !etcd::is_token_error(error.message())) set(Audience::kDenied);
    return stop();
  }
  if (is_denial(error)) {
    copy_.reset();
    cancel_unverified_watchers();
    set({listed() ? Contents::kProven : Contents::kNone, Audience::kDenied, Supply::kRefused});
    log_denial(error);
  }
  pause(error.message());
}

void Feed::restore(Copy copy, uint64_t age_ms) {
  if (listed() || mirror_.state() == State::kDenied) return;
  mirror_.set_saved_without_auth(!copy.internal_only);
  copy_ = std::move(copy);
  if (mirror_.version() != 0) ask_version();  // a member answered before the copy was read
  copy_fresh_ms_ = static_cast<int64_t>(executor_.now_ms() - age_ms);
  if (mirror_.cluster_id() != 0) drop_copy_unless_of(mirror_.cluster_id());
  if (!listing_) return answer_from_disk();
  silence_timer_.arm(kSilenceMs);
}

void Feed::on_silence() {
  const bool heard = mirror_.cluster_id() != 0 || mirror_.version() != 0;
  if (heard && !mirrors_.is_internal(mirror_)) return;
  answer_from_disk();
  if (heard && mirror_.condition().contents == Contents::kSaved) set(Audience::kGuarded);
}

void Feed::answer_from_disk() {
  if (!copy_ || mirror_.state() == State::kFromDisk) return;
  if (mirror_.condition().contents == Contents::kSaved)
    return set(copy_->internal_only ? Audience::kGuarded : Audience::kAnyone);
  if (mirror_.cluster_id() == 0) {
    mirror_.set_identity({copy_->cluster_id, copy_->member_id, 0, copy_->raft_term});
  }
  if (mirror_.version() == 0) mirror_.set_version(copy_->version);
  mirror_.store.reset(copy_->tree, copy_->revision);
  mirror_.set_fresh(copy_fresh_ms_);
  set({Contents::kSaved, copy_->internal_only ? Audience::kGuarded : Audience::kAnyone});
  const auto age = static_cast<int64_t>(executor_.now_ms()) - copy_fresh_ms_;
  LOG_WARN(upstream_.logger(), "no member is reachable; serving serializable reads from disk",
           {"prefix", mirror_.prefix()}, {"revision", copy_->revision},
           {"age", std::chrono::milliseconds(age)});
}

void Feed::stop_serving_from_disk() {
  if (mirror_.condition().contents == Contents::kSaved) set(Condition());
}

void Feed::drop_copy_unless_of(uint64_t cluster_id) {
  if (!copy_ || copy_->cluster_id == cluster_id) return;
  drop_copy("ignoring the mirror on disk: it belongs to another cluster");
}

void Feed::drop_copy(std::string_view why) {
  LOG_WARN(upstream_.logger(), why, {"prefix", mirror_.prefix()});
  stop_serving_from_disk();
  copy_.reset();
}

bool Feed::too_large(size_t bytes) {
  const size_t room = std::min(max_list_bytes_, mirrors_.room_for(mirror_));
  if (bytes <= room) return false;
  if (!mirror_.automatic()) {
    LOG_WARN(upstream_.logger(), "mirror dropped: over --mirror-max-bytes",
             {"prefix", mirror_.prefix()}, {"limit", room});
  }
  end_check();
  if (mirror_.condition().supply == Supply::kList) cancel_unverified_watchers();
  end_watch();
  verifier_.reset();
  listing_.reset();
  copy_.reset();
  // A list can fit although the mirror that is made of it does not.
  if (listed() && executor_.now_ms() > listed_ms_ + relist_pause_ms_) relist_pause_ms_ = 0;
  if (mirror_.automatic()) max_list_bytes_ = std::max(max_list_bytes_, bytes);
  set({Contents::kTooLarge, Audience::kUnknown,
       mirror_.automatic() ? Supply::kRefused : Supply::kList});
  mirror_.store.reset(Tree(), 0);
  if (!mirror_.automatic()) {
    relist_pause_ms_ = keys::next_relist_pause_ms(relist_pause_ms_, room);
    pause_timer_.arm(keys::with_jitter(relist_pause_ms_, upstream_.entropy()));
  }
  mirrors_.demand.keeper.ring();
  return true;
}

void Feed::pause(std::string_view why) {
  const bool hurry = verifier_ && mirror_.automatic() && mirror_.watchers() > 0;
  pause_ms_ = std::clamp(pause_ms_ * 2, kFirstPauseMs, hurry ? kWatchersPauseMs : kLongestPauseMs);
  if (!denial_logged_) {
    LOG_WARN_LIMITED(upstream_.logger(), "mirror is not fed, trying again",
                     {"prefix", mirror_.log_name()}, {"error", why});
  }
  pause_timer_.arm(pause_ms_);
  if (!verifier_) answer_from_disk();
}

void Feed::go_on() {
  if (!verifier_) return list();
  must_stop() ? stop() : watch();
}

// The watchers continue at the members, each with its own credentials.
void Feed::stop() {
  pause_timer_.cancel();
  end_check();
  end_watch();
  verifier_.reset();
  listing_.reset();
  // No check will follow to close it to anonymous clients.
  guarded_ = true;
  open_or_deny();
  if (!listed()) {
    cancel_unverified_watchers();
    mirror_.retire(Retired::kCredentials);
  }
  set(Supply::kRefused);
  mirrors_.demand.keeper.ring();
}

// ---- the watch

void Feed::watch() {
  const std::optional<Caller> caller = mirrors_.lister(mirror_, executor_.now_ms());
  if (caller && !must_stop()) return watch_as(*caller);
  // The verifier may be calling, and stop() would destroy it.
  pause_timer_.arm(0);
  check_timer_.arm(kCheckMs);
}

void Feed::watch_as(const Caller& caller) {
  pause_timer_.cancel();
  if (mirror_.condition().supply == Supply::kList) set(Supply::kInterrupted);
  // Authentication was enabled during the pause: what the account may read is not for everybody.
  if (mirror_.state() == State::kServing && (signed_in() || !caller.own)) {
    mirror_.suspect();
    check_timer_.arm(0);
  }
  metrics_.upstream_watches.add();
  watch_caller_ = caller;
  FeedStreams::Request request{.range = mirror_.range(),
                               .after = mirror_.store.revision(),
                               .max_connection = verifier_->connection(),
                               .history_id = proven_history_};
  if (resumes_unproven()) request.max_connection = upstream_.last_connection();
  watch_connection_ = request.max_connection;
  if (mirror_.automatic()) {
    const bool watched_prefix = mirror_.made_for_watchers() && !mirror_.extent().one_key;
    request.sharing =
        watched_prefix ? FeedStreams::Sharing::kWatchedPrefixes : FeedStreams::Sharing::kOthers;
    request.on_backlog = [this](bool backlog) {
      if (mirror_.condition().watched()) set(backlog ? Supply::kBacklog : Supply::kWatch);
    };
  }
  request.on_access_version = [this](uint64_t version) {
    mirror_.store.set_access_version(version);
    mirror_.notify();
  };
  watch_call_ = context_.streams.watch(caller, request, *this);
}

// A watch outlives "auth enable". After a partition, its backlog can arrive before the check that
// would close the mirror to anonymous clients.
bool Feed::must_hold(std::string_view response) const {
  const Condition now = mirror_.condition();
  return now.watched() && now.audience == Audience::kAnyone &&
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
    // A client that gets an event from here may read its key from another mirror.
    EventApplier::OnEvent on_event;
    if (mirror_.watchers() > 0) {
      on_event = [this, list = mirrors_.list()](std::string_view key, int64_t revision) {
        list->note_event(key, revision, executor_.now_ms(), &mirror_);
      };
    }
    applier_.emplace(mirror_.store, bytes.size() + remaining, std::move(on_event));
  }
  verifier_->prover().on_watch_active();
  if (!applier_->feed(bytes)) return reload(/*replaced=*/false);
  if (applier_->has_events()) count_received(bytes.size());
  if (remaining == 0) {
    const FeedResponse response = applier_->response();
    applier_.reset();
    // The feed does not ask for fragments, and must not publish a part of a revision.
    if (response.fragment) return reload(/*replaced=*/false);
    take_response(response);
  }
  if (watch_call_) watch_call_->want_message();
}

// The keeper weighs the costs once a second, which is too late for a bulk write.
void Feed::count_received(size_t bytes) {
  const uint64_t before = mirror_.received_bytes();
  mirror_.count_received(bytes);
  if (mirror_.automatic() && (before + bytes) / kSmallBytes != before / kSmallBytes) {
    mirrors_.demand.keeper.ring();
  }
}

void Feed::end_watch() {
  if (watch_call_) metrics_.upstream_watches.sub();
  watch_call_.reset();
  held_.reset();
  applier_.reset();
  mirror_.store.discard();
  progress_timer_.cancel();
  clock_.stop();
  if (mirror_.condition().watched()) set(Supply::kInterrupted);
}

void Feed::on_finish(const rpc::CallResult& result) {
  const Status error = result.status;  // it may belong to the watch
  const bool created = mirror_.condition().watched();
  // A response beyond gRPC's size limit would fail again.
  if (created && error.code() == StatusCode::kResourceExhausted) return reload(/*replaced=*/false);
  end_watch();
  const bool leaderless = etcd::errors::kNoLeader.matches(error);
  if (created) {
    ended_leaderless_ = leaderless;
    pause_ms_ = 0;
    metrics_.resumes.add();
  } else if (ended_leaderless_ && leaderless) {
    // A refusal alone may be due to a short election, which a client's open watch would outlast.
    mirror_.count_leaderless_refusal();
    mirror_.notify();
  }
  if (error.code() == StatusCode::kFailedPrecondition) verifier_->check_sources();
  pause(error.message());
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
    watch_member_ = header.member_id;
    verifier_->prover().on_watch_created(header.revision);
    mirror_.set_relayed(watch_call_->relayed());
    mirror_.set_through_proxy(watch_call_->through_proxy());
    mirror_.set_progress_answered(watch_call_->answers_progress());
    progress_pause_ms_ = kProgressMs;
    set(Supply::kWatch);
    judge_progress();
    ask_progress();
    open_if_checked();
    if (response.events == 0) return;
  }
  if (response.watch_id == -1 && !mirror_.progress_answered()) on_progress_answered();
  if (response.events == 0 && response.watch_id >= 0 && !clock_.running()) mirror_.tick();
  const int64_t before = mirror_.store.revision();
  publish(response);
  if (response.watch_id == -1) mirror_.want(confirmed_revision_);  // if this member lags
  // Readers that wait for a later revision need not wait for the timer too.
  if (response.watch_id == -1 && mirror_.store.revision() > before && progress_wanted_) {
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
  pause(reason.empty() ? "the watch was cancelled" : reason);
}

void Feed::publish(const FeedResponse& response) {
  const int64_t reached = response.events > 0 ? response.last_applied : response.header.revision;
  const int64_t last = std::max(mirror_.store.revision(), reached);
  if (last > mirror_.store.revision() && watch_connection_ > verifier_->connection()) {
    set(Contents::kMixed);
  }
  metrics_.events_in.add(response.applied);
  mirror_.count_changes(response.applied);
  mirror_.store.publish(last);
  verifier_->prover().on_published();
  if (confirmed_revision_ != 0 && last >= confirmed_revision_) {
    mirror_.confirm(confirmed_revision_, confirmed_ms_);
    confirmed_revision_ = 0;
  }
  mirror_.notify();
}

void Feed::learn(const etcd::ResponseHeader& header) {
  if (header.cluster_id == 0) return;
  drop_copy_unless_of(header.cluster_id);
  mirror_.set_identity(header);
}

}  // namespace gatehouse::mirror
