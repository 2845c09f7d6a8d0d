#include "proxy/api/member_watches.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "common/base/check.h"
#include "etcd/access/credentials.h"
#include "etcd/client/methods.h"
#include "etcd/errors.h"
#include "etcd/go_client.h"
#include "etcd/history.h"
#include "etcd/history_metadata.h"
#include "etcd/stream_loss.h"
#include "etcd/watch_frames.h"
#include "proxy/mirror/history_check.h"
#include "proxy/mirror/loans.h"
#include "proxy/upstream/releases.h"

namespace gatehouse::proxy::api {

namespace {

// How long a member has to answer the client's progress request before the proxy sends its own.
constexpr uint64_t kClientProgressMs = 5000;
// How long a refusal waits for the other watchers to become resumable, and how often it looks.
constexpr uint64_t kRefusalMs = 2000;
constexpr uint64_t kReviewMs = 20;

// The last revision that `history` has from its ancestor `id`; 0 if that is no ancestor.
int64_t inherited_revision(const etcd::History& history, uint64_t id) {
  int64_t last = INT64_MAX;
  // An adoption only renames the data, which may have grown meanwhile.
  bool renamed = history.origin == etcd::History::Origin::kAdopted;
  for (const etcd::History::Ancestor& ancestor : history.ancestors) {
    if (!std::exchange(renamed, false)) last = std::min(last, ancestor.revision);
    if (ancestor.id == id) return last;
  }
  return 0;
}

}  // namespace

MemberWatches::MemberWatches(Owner& owner, const rpc::ServerCall& client, WatchOutput& output,
                             upstream::Upstream& upstream, const mirror::Metrics& metrics,
                             UpstreamLimits limits)
    : owner_(owner),
      client_(client),
      output_(output),
      upstream_(upstream),
      metrics_(metrics),
      limits_(limits),
      resumption_(
          client, upstream, [this] { open(); },
          [this](const rpc::CallResult& result) {
            // The client may have canceled every watcher meanwhile.
            watchers_.empty() && creations_.empty() ? close_stream() : finish(result);
          }) {}

void MemberWatches::open() {
  if (call_) return;
  resumption_.on_opened();
  progress_ = {};
  history_ = {};
  grant_ = {};
  rpc::CallOptions options = onward_options(client_, limits_);
  options.metadata.emplace_back(etcd::kAskHistoryKey, "true");
  options.metadata.emplace_back(etcd::kAskGrantKey, "true");
  call_ = upstream_.start(client::kWatch.path,
                          {.stream = true, .repeat = upstream::Repeat::kUntilAnswered},
                          std::move(options), *this);
  std::deque<Creation> unanswered = std::exchange(creations_, {});
  for (auto& [id, watched] : watchers_) resume(watched);
  for (Creation& creation : unanswered) queue_creation(std::move(creation));
}

void MemberWatches::detach() {
  call_.reset();
  waits_ = false;
  held_.reset();
  relayed_.reset();
  accepted_.clear();
  std::erase_if(creations_,
                [](const Creation& each) { return each.purpose != Creation::Purpose::kNew; });
  for (auto& [id, watched] : watchers_) watched.attachment.accepted = false;
  answer_cancellation();
}

void MemberWatches::answer_cancellation() {
  if (!cancelling_) return;
  cancel_now(*std::exchange(cancelling_, std::nullopt));
  owner_.on_member_answered(std::nullopt);
}

void MemberWatches::resume(Watched& watched) {
  watched.attachment = {.resumed_at = watched.next};
  watched.attachment.member_id =
      queue_creation({Creation::Purpose::kResume, watched.next, watched});
}

int64_t MemberWatches::queue_creation(Creation creation) {
  creation.watched.attachment.member_id = next_member_id_;
  creations_.push_back(std::move(creation));
  if (!one_at_a_time_ || creations_.size() == 1) send_creation(creations_.back());
  return next_member_id_++;
}

void MemberWatches::send_creation(Creation& creation) {
  Attachment& attachment = creation.watched.attachment;
  attachment.earlier_requests = progress_.requests;
  call_->send(encode_create(creation.watched.request, attachment.member_id, creation.start));
}

void MemberWatches::close() {
  refusal_.reset();
  close_stream();
}

void MemberWatches::close_stream() {
  resumption_.cancel();
  rewind_check_.clear();
  cancelling_.reset();
  metrics_.member_watchers.sub(static_cast<int64_t>(watchers_.size()));
  watchers_.clear();
  creations_.clear();
  detach();
}

MemberWatches::Watched& MemberWatches::add(Watched watched) {
  metrics_.member_watchers.add();
  follow_history(watched);
  const int64_t id = watched.id;
  const auto [entry, added] = watchers_.emplace(id, std::move(watched));
  CHECK(added);
  return entry->second;
}

void MemberWatches::attach(Watched& watched, const Attachment& attachment) {
  watched.attachment = attachment;
  watched.reported = true;
  watched.reached = std::max(watched.reached, attachment.created_at);
  watched.cluster_id = header_.cluster_id;
  accepted_[attachment.member_id] = &watched;
}

MemberWatches::Watched* MemberWatches::find_accepted(int64_t member_id) {
  const auto found = accepted_.find(member_id);
  return found == accepted_.end() ? nullptr : found->second;
}

void MemberWatches::remove(int64_t id) {
  const Watched& watched = watchers_.at(id);
  if (watched.attachment.accepted) accepted_.erase(watched.attachment.member_id);
  watchers_.erase(id);
  rewind_check_.remove(id);
  metrics_.member_watchers.sub();
}

void MemberWatches::create(const WatchCreate& request) {
  open();
  queue_creation({Creation::Purpose::kNew, request.start, {.id = 0, .request = request}});
}

void MemberWatches::take_over(const WatchCreate& request, int64_t id, int64_t next,
                              uint64_t history_id, uint64_t cluster_id, int64_t reached) {
  open();
  resume(add({.id = id,
              .request = request,
              .next = next,
              .reached = reached,
              .history_id = history_id,
              .cluster_id = cluster_id}));
}

void MemberWatches::cancel(int64_t id) {
  CHECK(accepted(id) && !cancelling_);
  cancelling_ = id;
  call_->send(encode_cancel(member_id(id)));
}

void MemberWatches::cancel_now(int64_t id) {
  const Watched& watched = watchers_.at(id);
  if (watched.attachment.accepted) call_->send(encode_cancel(watched.attachment.member_id));
  const int64_t revision = std::max(header_.revision, progress_.revision);
  remove(id);
  owner_.on_member_ended(id);
  output_.send(
      etcd::encode_control(header_, {.watch_id = id, .revision = revision, .canceled = true}));
}

bool MemberWatches::movable(int64_t id) const {
  const Watched& watched = watchers_.at(id);
  return watched.attachment.accepted && watched.attachment.live && cancelling_ != id &&
         !watched.partial && !watched.diverged && !rewind_check_.contains(id);
}

void MemberWatches::give_up(int64_t id) {
  const int64_t gone = member_id(id);
  remove(id);
  if (watchers_.empty() && creations_.empty()) return close_stream();
  call_->send(encode_cancel(gone));
}

void MemberWatches::note_accepted() {
  if (!accepted_connection_) accepted_connection_ = upstream_.last_connection();
}

bool MemberWatches::delivered(int64_t revision) const {
  return std::ranges::all_of(watchers_, [revision](const auto& entry) {
    const Watched& watched = entry.second;
    return !watched.diverged && std::max(watched.next - 1, watched.attachment.notified) >= revision;
  });
}

bool MemberWatches::resuming() const {
  return std::ranges::any_of(watchers_, [](const auto& entry) {
    return entry.second.attachment.resumed_at != 0 && entry.second.attachment.notified == 0;
  });
}

void MemberWatches::repeat_progress() {
  if (!call_ || !call_->can_send() || watchers_.empty()) return;
  replace_future_watchers();
  request_progress(/*own=*/true);
}

// A watcher that was up to date resumes at a future revision, for which the member ignores progress
// requests until the next write. A watcher without a start revision is equivalent, provided that
// the member is at the watcher's position both before and after creating it.
void MemberWatches::replace_future_watchers() {
  if (!creations_.empty()) return;
  for (const auto& [id, watched] : watchers_) {
    const int64_t start = watched.attachment.resumed_at;
    if (start <= progress_.revision || start == watched.request.start) continue;
    const Watched replacement{
        .id = watched.id, .request = watched.request, .next = progress_.revision + 1};
    queue_creation({Creation::Purpose::kReplace, 0, replacement, watched.attachment.member_id});
  }
}

void MemberWatches::on_replacement(const Creation& creation, const WatchResponseHead& head) {
  if (head.canceled) return;
  Watched* const old = find_accepted(creation.replaces);
  const int64_t next = creation.watched.next;
  if (old == nullptr || cancelling_ == old->id || old->diverged || old->next != next ||
      head.revision + 1 != next) {
    return call_->send(encode_cancel(head.watch_id));
  }
  accepted_.erase(creation.replaces);
  attach(*old, creation.watched.attachment);
  call_->send(encode_cancel(creation.replaces));
  if (creations_.empty() || creations_.front().purpose != Creation::Purpose::kReplace) {
    request_progress(/*own=*/true);
  }
}

void MemberWatches::ask_progress() {
  open();
  progress_.own_from_ms = upstream_.executor().now_ms() + kClientProgressMs;
  request_progress(/*own=*/false);
  replace_future_watchers();
}

void MemberWatches::request_progress(bool own) {
  progress_.own = own;
  ++progress_.requests;
  call_->send(encode_progress());
}

void MemberWatches::refresh_positions() {
  if (!call_ || !call_->can_send()) return;
  const uint64_t now_ms = upstream_.executor().now_ms();
  // The response to the client's request may be queued behind events.
  if (!output_.can_send()) progress_.own_from_ms = now_ms + kClientProgressMs;
  const std::optional<upstream::MemberStatus> status = upstream_.status_of(progress_.member);
  if (status && status->reliable_progress) progress_.reliable = true;
  if (!progress_.reliable || now_ms < progress_.own_from_ms) return;
  const bool behind = std::ranges::any_of(watchers_, [&](const auto& entry) {
    return !status || entry.second.next <= status->revision;
  });
  if (behind) request_progress(/*own=*/true);
}

void MemberWatches::on_progress(int64_t revision, std::string_view response) {
  ++progress_.answers;
  for (auto& [id, watched] : watchers_) {
    Attachment& attachment = watched.attachment;
    // In etcd, the response to a creation can overtake the answer to an earlier progress request.
    const bool included = progress_.gatehouse || revision > attachment.created_at ||
                          progress_.answers > attachment.earlier_requests;
    if (!attachment.accepted || !included) continue;
    attachment.notified = revision;
    if (!progress_.reliable) continue;
    attachment.live = true;
    watched.next = std::max(watched.next, revision + 1);
  }
  owner_.on_member_progress(revision, response, !progress_.own);
}

void MemberWatches::on_client_can_send() {
  if (output_.sending_large() || owner_.member_paused() || !client_.can_send()) return;
  if (const std::optional<Held> held = std::exchange(held_, std::nullopt)) {
    return held->remaining == 0 ? on_message(held->bytes) : on_part(held->bytes, held->remaining);
  }
  if (std::exchange(waits_, false) && call_) call_->want_message();
}

void MemberWatches::on_events_sent(Watched& watched, bool fragment, int64_t next, size_t bytes) {
  watched.partial = fragment;
  if (fragment || next == 0) return;
  watched.next = std::max(watched.next, next);
  watched.attachment.live = true;
  owner_.on_member_cost(watched.request, next - 1, bytes);
  owner_.on_member_sent(watched.id, next - 1);
}

void MemberWatches::on_initial_metadata(const rpc::Metadata& metadata) {
  rpc::Metadata for_client;
  for (const auto& [key, value] : metadata) {
    if (key == etcd::kHistoryKey) {
      note_history(value);
      progress_.reliable = true;
      progress_.gatehouse = true;
    } else if (key != etcd::kHasLeaderKey) {
      for_client.emplace_back(key, value);
    }
  }
  if (!for_client.empty()) output_.send_initial_metadata(std::move(for_client));
}

void MemberWatches::note_history(std::string_view encoded) {
  history_ = etcd::decode_history(encoded).value_or(etcd::History());
  for (auto& [id, watched] : watchers_) follow_history(watched);
}

void MemberWatches::follow_history(Watched& watched) const {
  // A restored member knows its parent before the history has an ID.
  if (!history_.known() && history_.find_ancestor(watched.history_id) == nullptr) return;
  const uint64_t former = std::exchange(watched.history_id, history_.id);
  if (former == 0 || former == history_.id) return;
  watched.diverged = watched.diverged || watched.next - 1 > inherited_revision(history_, former);
  watched.cluster_id = 0;  // a restore may change it
}

void MemberWatches::on_resumed(const Creation& creation, int64_t requested_id,
                               const WatchResponseHead& head, std::string_view response) {
  const int64_t id = creation.watched.id;
  if (!watchers_.contains(id) || member_id(id) != requested_id) {
    // The client has canceled it meanwhile.
    if (!head.canceled) call_->send(encode_cancel(head.watch_id));
    return;
  }
  if (head.canceled) return end(id, as_end_of(response, id));
  Watched& watched = watchers_.at(id);
  if (!watched.diverged && !etcd::histories_differ(watched.cluster_id, header_.cluster_id)) {
    const bool at_start = watched.next == watched.request.start;
    const int64_t seen = at_start ? std::min(watched.next - 1, watched.reached) : watched.next - 1;
    if (head.revision < seen) rewind_check_.add(id, seen, watched.request.key);
    return attach(watched, creation.watched.attachment);
  }
  call_->send(encode_cancel(head.watch_id));
  end(id, as_history_change(response, id));
}

// The member's response ends the watcher, so that the end does not interrupt another response.
void MemberWatches::on_rewound(int64_t id) {
  Watched& watched = watchers_.at(id);
  if (cancelling_ == id) return;
  watched.diverged = true;
  if (watched.attachment.accepted) call_->send(encode_cancel(watched.attachment.member_id));
}

void MemberWatches::end(int64_t id, std::string_view response) {
  remove(id);
  owner_.on_member_ended(id);
  // Otherwise the stream is ending in the middle of another response.
  if (!relayed_ && !output_.sending_large()) output_.relay(response);
  if (cancelling_ != id) return;
  cancelling_.reset();
  owner_.on_member_answered(std::nullopt);
}

void MemberWatches::finish(const rpc::CallResult& result, std::string_view last_response) {
  // The client would resume these by itself, at revisions that now have other events.
  std::vector<std::pair<int64_t, std::string>> ends;
  const uint64_t cluster_id = mirror::header_of(last_response).cluster_id;
  for (const auto& [id, watched] : watchers_) {
    if (watched.diverged || etcd::histories_differ(watched.cluster_id, cluster_id))
      ends.emplace_back(id, as_history_change(last_response, id));
  }
  for (const auto& [id, response] : ends) {
    if (watchers_.contains(id)) end(id, response);
  }
  owner_.on_member_finished(result);
}

void MemberWatches::on_message(std::string_view response) {
  // After a restore by etcdutl, a member knows neither its history nor a parent until it has a
  // leader. The stream would never report them, and its watchers could miss the restore.
  if (progress_.gatehouse && !history_.known() && !creations_.empty() &&
      creations_.front().purpose == Creation::Purpose::kResume) {
    const auto resumed = watchers_.find(creations_.front().watched.id);
    if (resumed != watchers_.end() && resumed->second.history_id != 0) {
      return on_finish({unavailable("gatehouse-proxy: the member does not know its history yet"),
                        {},
                        rpc::Executed::kMaybe});
    }
  }
  resumption_.on_heard();
  retried_ = false;
  if (hold(response, 0)) return;
  const WatchResponseHead head = parse_watch_response(response);
  progress_.revision = std::max(progress_.revision, head.revision);
  if (head.created) {
    if (!creations_.empty()) on_created(head, response);
  } else if (head.watch_id == etcd::kGrantWatchId) {
    grant_ = etcd::decode_grant(head.cancel_reason).value_or(etcd::AccessGrant());
    owner_.on_member_grant(grant_);
  } else if (head.watch_id == -1) {
    on_progress(head.revision, response);
  } else if (Watched* const found = find_accepted(head.watch_id)) {
    Watched& watched = *found;
    const int64_t id = watched.id;
    if (head.canceled) {
      end(id, watched.diverged ? as_history_change(response, id) : with_watch_id(response, id));
    } else if (head.events) {
      const int64_t next = visit_events(response, [this](std::string_view key, int64_t revision) {
        owner_.on_member_event(key, revision);
      });
      output_.relay(with_watch_id(response, id), head.fragment);
      on_events_sent(watched, head.fragment, next, response.size());
    } else if (head.revision + 1 >= watched.next || watched.next == watched.request.start) {
      // Otherwise this member lags behind the watcher's previous source.
      watched.next = std::max(watched.next, head.revision + 1);
      if (watched.request.progress_notify) {
        output_.relay(with_watch_id(response, id));
        owner_.on_member_sent(id, head.revision);
      }
    }
  }
  read_on();
}

void MemberWatches::on_part(std::string_view bytes, size_t remaining) {
  if (hold(bytes, remaining)) return;
  const bool first = relayed_ == nullptr;
  if (first) {
    relayed_bytes_ = bytes.size() + remaining;
    relayed_ = std::make_unique<client::WatchReader>(relayed_bytes_);
  }
  const client::WatchSummary& response = relayed_->summary();
  if (!relayed_->feed(bytes) || response.events == 0) {
    return finish({internal_error("gatehouse-proxy: the member's response is malformed"), {}});
  }
  const std::string_view head = bytes.substr(0, first ? response.head_bytes : 0);
  if (Watched* const found = find_accepted(response.watch_id)) {
    Watched& watched = *found;
    std::string part = first ? with_watch_id(head, watched.id) : std::string();
    part += bytes.substr(head.size());
    // The keys of so large a response are not worth finding.
    if (remaining == 0) owner_.on_member_event({}, response.last_revision);
    output_.relay_part(std::move(part), remaining, response.fragment);
    on_events_sent(watched, response.fragment || remaining > 0, response.last_revision + 1,
                   relayed_bytes_);
  }
  if (remaining == 0) relayed_.reset();
  read_on();
}

bool MemberWatches::hold(std::string_view bytes, size_t remaining) {
  // The rest of a response only meets a mirror's if it is being dropped.
  if (relayed_ || (!output_.sending_large() && !owner_.member_paused())) return false;
  held_ = {std::string(bytes), remaining, client_memory::Hold(bytes.size())};
  return true;
}

void MemberWatches::read_on() {
  if (!call_) return;
  if (client_.can_send()) {
    call_->want_message();
  } else {
    waits_ = true;
  }
  owner_.on_member_ready();
}

bool MemberWatches::needs_new_token(const Creation& creation, std::string_view refusal) const {
  if (creation.purpose == Creation::Purpose::kReplace) return false;
  if (creation.purpose == Creation::Purpose::kResume) return etcd::is_auth_error(refusal);
  // A member forgets its simple tokens when it restarts. Its own clients lose their streams then,
  // and log in again; a stream through the proxy would keep the dead token for ever.
  if (accepted_connection_ && *accepted_connection_ != upstream_.last_connection() &&
      (progress_.gatehouse ? etcd::is_token_error(refusal) : etcd::is_auth_error(refusal))) {
    return true;
  }
  if (!upstream_.signs(client_.metadata())) return false;
  // On a young stream the token cannot have expired: the key is wrong, and reopening would loop.
  constexpr uint64_t kYoungMs = 60'000;
  const bool young = upstream_.executor().now_ms() < started_ms_ + kYoungMs;
  return young ? etcd::is_old_auth_revision(refusal) : etcd::is_token_error(refusal);
}

// If the token has expired since a watcher was accepted with it, a new stream cannot loop.
bool MemberWatches::could_use_new_login(std::string_view refusal) const {
  const rpc::Metadata& metadata = client_.metadata();
  return accepted_connection_ && etcd::is_token_error(refusal) &&
         !mirror::credentials_in(metadata).empty() && etcd::resumes_with_new_token(metadata);
}

void MemberWatches::hold_refusal(int64_t revision, std::string_view response) {
  refusal_ = {std::string(response), revision, upstream_.executor().now_ms() + kRefusalMs};
  if (upstream::reports_progress(upstream_)) progress_.reliable = true;
  if (progress_.reliable && !delivered(revision)) request_progress(/*own=*/true);
  refusal_timer_.arm(0);
}

void MemberWatches::review_refusal() {
  if (!refusal_) return;
  const int64_t revision = refusal_->revision;
  if (owner_.can_resume_at(revision) && delivered(revision) && !in_fragments()) {
    return finish({must_reopen(), {}, rpc::Executed::kMaybe});
  }
  if (upstream_.executor().now_ms() >= refusal_->until_ms) return release_refusal();
  refusal_timer_.arm(kReviewMs);
}

void MemberWatches::release_refusal() {
  if (!refusal_) return;
  output_.send(refusal_->response);
  refusal_.reset();
  owner_.on_member_answered(std::nullopt);
}

void MemberWatches::on_created(const WatchResponseHead& head, std::string_view response) {
  release_refusal();  // responses keep the order of their requests
  if (creations_.empty()) return;
  // A server that no longer knew the watcher has skipped the earlier request.
  if (creations_.front().purpose == Creation::Purpose::kNew) answer_cancellation();
  const int64_t requested_id = creations_.front().watched.attachment.member_id;
  // A refusal has no ID, but that of etcd's gRPC proxy has no revision either.
  const bool foreign = head.canceled ? head.revision == 0 : head.watch_id != requested_id;
  if (foreign && !std::exchange(one_at_a_time_, true) && creations_.size() > 1) {
    detach();  // the response may belong to any of them
    return open();
  }
  Creation creation = std::move(creations_.front());
  creations_.pop_front();
  if (one_at_a_time_ && !creations_.empty()) send_creation(creations_.front());
  if (head.canceled && needs_new_token(creation, head.cancel_reason)) {
    return finish({must_reopen(), {}, rpc::Executed::kMaybe}, response);
  }
  if (head.canceled && creation.purpose == Creation::Purpose::kNew &&
      could_use_new_login(head.cancel_reason)) {
    return hold_refusal(head.revision, response);
  }
  header_ = mirror::header_of(response);
  progress_.member = header_.member_id;
  Attachment& attachment = creation.watched.attachment;
  attachment.member_id = head.watch_id;
  attachment.accepted = true;
  attachment.created_at = head.revision;
  attachment.live = creation.start == 0 || creation.start > head.revision;
  if (creation.purpose == Creation::Purpose::kReplace) return on_replacement(creation, head);
  if (!head.canceled && !creation.watched.reported) {
    owner_.on_member_accepted(creation.watched.request);
  }
  if (creation.purpose == Creation::Purpose::kResume) {
    return on_resumed(creation, requested_id, head, response);
  }
  on_new(std::move(creation.watched), head, response);
}

void MemberWatches::on_new(Watched watched, const WatchResponseHead& head,
                           std::string_view response) {
  const std::optional<int64_t> id =
      head.canceled ? std::nullopt : owner_.on_member_created(watched.request, head.revision);
  if (id) {
    watched.id = *id;
    watched.next = watched.request.start > 0 ? watched.request.start : head.revision + 1;
    const Attachment attachment = watched.attachment;
    attach(add(std::move(watched)), attachment);
    output_.relay(with_watch_id(response, *id));
  } else if (head.canceled) {
    output_.relay(response);
  } else {
    call_->send(encode_cancel(head.watch_id));
  }
  owner_.on_member_answered(id);
}

bool MemberWatches::in_fragments() const {
  return std::any_of(watchers_.begin(), watchers_.end(),
                     [](const auto& watcher) { return watcher.second.partial; });
}

void MemberWatches::on_finish(const rpc::CallResult& result) {
  const rpc::CallResult kept = result;  // it may be the call's
  if (in_fragments() || !etcd::is_stream_loss(kept.status)) return finish(kept);
  detach();
  if (watchers_.empty() && creations_.empty() && !etcd::errors::kNoLeader.matches(kept.status)) {
    close_stream();
  } else if (watchers_.empty() && kept.executed == rpc::Executed::kNo) {
    // The stream may have crossed a GOAWAY, after which the same member takes a new connection.
    if (std::exchange(retried_, true)) return finish(kept);
    open();
  } else {
    // Until it has a watcher, a REST client does not wait, and any client gets a member's error.
    const bool resumable =
        !watchers_.empty() || (kept.executed == rpc::Executed::kMaybe && !client_.in_process());
    if (!resumable || !resumption_.on_end(kept)) return finish(kept);
    metrics_.resumes.add();
  }
  owner_.on_member_ready();
}

}  // namespace gatehouse::proxy::api
