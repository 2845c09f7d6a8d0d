#include "proxy/services/member_watches.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "etcd/access/credentials.h"
#include "etcd/history.h"
#include "etcd/history_metadata.h"
#include "proxy/identity/issued_token.h"

namespace gatehouse::services {

namespace {

constexpr std::string_view kWatchPath = "/etcdserverpb.Watch/Watch";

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

MemberWatches::MemberWatches(Owner& owner, const rpc::ServerCall& client,
                             upstream::Upstream& upstream, const mirror::Metrics& metrics,
                             UpstreamLimits limits)
    : owner_(owner),
      client_(client),
      upstream_(upstream),
      metrics_(metrics),
      limits_(limits),
      resumption_(
          upstream.executor(), rpc::find(client.metadata(), "hasleader") == "true",
          [this] { open(); },
          [this](const rpc::CallResult& result) {
            call_.reset();
            finish(result);
          }) {}

void MemberWatches::open() {
  if (call_) return;
  resumption_.on_opened();
  rpc::CallOptions options = onward_options(client_, limits_);
  options.metadata.emplace_back(etcd::kAskHistoryKey, "true");
  call_ = upstream_.start(kWatchPath, {.stream = true, .repeat = upstream::Repeat::kUntilAnswered},
                          std::move(options), *this);
  const std::deque<Creation> unanswered = std::exchange(creations_, {});
  for (const auto& [member_id, watched] : watchers_) {
    creations_.push_back({member_id, watched, true});
    call_->send(encode_create(watched.request, member_id, watched.next));
  }
  for (const Creation& creation : unanswered) {
    if (creation.quiet) continue;
    creations_.push_back(creation);
    call_->send(encode_create(creation.watched.request, creation.member_id,
                              creation.watched.request.start));
  }
  if (cancelling_ != 0) call_->send(encode_cancel(cancelling_));
}

void MemberWatches::close() {
  call_.reset();
  resumption_.cancel();
  cancelling_ = 0;
  history_id_ = 0;
  metrics_.member_watchers.sub(static_cast<int64_t>(watchers_.size()));
  watchers_.clear();
  creations_.clear();
  asked_ = false;
  waits_ = false;
}

void MemberWatches::add(int64_t member_id, Watched watched) {
  metrics_.member_watchers.add();
  watchers_.insert_or_assign(member_id, std::move(watched));
}

void MemberWatches::remove(int64_t member_id) {
  if (watchers_.erase(member_id) > 0) metrics_.member_watchers.sub();
}

void MemberWatches::create(const WatchCreate& request, int64_t id, int64_t member_id) {
  open();
  asked_ = true;
  creations_.push_back({member_id, {.id = id, .request = request}, false});
  call_->send(encode_create(request, member_id, request.start));
}

int64_t MemberWatches::take_over(const WatchCreate& request, int64_t id, int64_t next) {
  open();
  const int64_t member_id = next_member_id_++;
  creations_.push_back({member_id, {.id = id, .request = request}, true});
  add(member_id, {.id = id, .request = request, .next = next});
  call_->send(encode_create(request, member_id, next));
  return member_id;
}

void MemberWatches::cancel(int64_t member_id) {
  open();
  asked_ = true;
  cancelling_ = member_id;
  call_->send(encode_cancel(member_id));
}

void MemberWatches::give_up(int64_t member_id) {
  remove(member_id);
  if (watchers_.empty() && creations_.empty()) return close();
  if (call_) call_->send(encode_cancel(member_id));
}

void MemberWatches::ask_progress() {
  open();
  call_->send(encode_progress());
}

void MemberWatches::on_client_can_send() {
  if (std::exchange(waits_, false) && call_) call_->want_message();
}

void MemberWatches::note_position(Watched& watched, const WatchResponseHead& head,
                                  std::string_view response) {
  watched.partial = head.fragment;
  if (head.fragment) return;
  const int64_t next = head.events ? next_revision(response) : head.revision + 1;
  watched.next = std::max(watched.next, next);
}

void MemberWatches::on_initial_metadata(const rpc::Metadata& metadata) {
  rpc::Metadata for_client;
  for (const auto& [key, value] : metadata) {
    if (key == etcd::kHistoryKey) {
      note_history(value);
    } else if (key != etcd::kHasLeaderKey) {
      for_client.emplace_back(key, value);
    }
  }
  if (!for_client.empty()) owner_.on_member_metadata(for_client);
}

void MemberWatches::note_history(std::string_view encoded) {
  const etcd::History history = etcd::decode_history(encoded).value_or(etcd::History());
  // A restored member knows its parent before the history has an ID.
  if (!history.known() && history.find_ancestor(history_id_) == nullptr) return;
  const uint64_t former = std::exchange(history_id_, history.id);
  if (former == 0 || former == history.id) return;
  const int64_t inherited = inherited_revision(history, former);
  for (auto& [member_id, watched] : watchers_) {
    watched.diverged = watched.diverged || watched.next - 1 > inherited;
  }
}

void MemberWatches::on_resumed(int64_t member_id, const WatchResponseHead& head,
                               std::string_view response) {
  const auto found = watchers_.find(member_id);
  if (found == watchers_.end()) return;
  if (head.canceled) return end(member_id, as_end_of(response, found->second.id));
  if (!found->second.diverged) return;
  call_->send(encode_cancel(member_id));
  end(member_id, as_history_change(response, found->second.id));
}

void MemberWatches::end(int64_t member_id, std::string_view response) {
  // A pending request to cancel it gets no other answer.
  if (cancelling_ == member_id) {
    cancelling_ = 0;
    asked_ = false;
  }
  const int64_t id = watchers_.at(member_id).id;
  remove(member_id);
  owner_.on_member_ended(id);
  owner_.send(response);
}

void MemberWatches::finish(const rpc::CallResult& result, std::string_view last_response) {
  // The client would resume these by itself, at revisions that now have other events.
  std::vector<std::pair<int64_t, std::string>> ends;
  for (const auto& [member_id, watched] : watchers_) {
    if (watched.diverged)
      ends.emplace_back(member_id, as_history_change(last_response, watched.id));
  }
  for (const auto& [member_id, response] : ends) {
    if (watchers_.contains(member_id)) end(member_id, response);
  }
  owner_.on_member_finished(result);
}

void MemberWatches::on_message(std::string_view response) {
  resumption_.on_heard();
  const WatchResponseHead head = parse_watch_response(response);
  if (head.created) {
    if (!creations_.empty()) on_created(head, response);
  } else if (head.watch_id == -1) {
    owner_.on_member_progress(head.revision, response);
  } else if (const auto found = watchers_.find(head.watch_id); found != watchers_.end()) {
    Watched& watched = found->second;
    const int64_t id = watched.id;
    if (head.canceled) {
      end(head.watch_id, with_watch_id(response, id));
    } else {
      note_position(watched, head, response);
      if (!head.progress() || watched.request.progress_notify) {
        owner_.send(with_watch_id(response, id));
      }
      const int64_t next = next_revision(response);
      if (next != 0 && !asked_) owner_.on_member_told(watched.request, id, next);
    }
  }
  if (!call_) return;
  if (owner_.can_send()) {
    call_->want_message();
  } else {
    waits_ = true;
  }
  owner_.on_member_ready();
}

bool MemberWatches::needs_new_token(const Creation& creation, std::string_view refusal) const {
  if (creation.quiet) return etcd::is_auth_error(refusal);
  if (!rpc::find(client_.metadata(), identity::kIssuedTokenHeader)) return false;
  // On a young stream the token cannot have expired: the key is wrong, and reopening would loop.
  constexpr uint64_t kYoungMs = 60'000;
  const bool young = upstream_.executor().now_ms() < started_ms_ + kYoungMs;
  return young ? etcd::is_old_auth_revision(refusal) : etcd::is_token_error(refusal);
}

void MemberWatches::on_created(const WatchResponseHead& head, std::string_view response) {
  Creation creation = std::move(creations_.front());
  creations_.pop_front();
  const int64_t id = creation.watched.id;
  if (head.canceled && needs_new_token(creation, head.cancel_reason)) {
    return finish({must_reopen(), {}, rpc::Executed::kMaybe}, response);
  }
  if (creation.quiet) return on_resumed(creation.member_id, head, response);
  asked_ = false;
  if (head.canceled) return owner_.send(response);
  const WatchCreate request = creation.watched.request;
  if (!owner_.on_member_created(request, id, creation.member_id)) {
    return call_->send(encode_cancel(creation.member_id));
  }
  creation.watched.next = request.start > 0 ? request.start : head.revision + 1;
  add(creation.member_id, std::move(creation.watched));
  owner_.send(with_watch_id(response, id));
}

bool MemberWatches::in_fragments() const {
  return std::any_of(watchers_.begin(), watchers_.end(),
                     [](const auto& watcher) { return watcher.second.partial; });
}

void MemberWatches::on_finish(const rpc::CallResult& result) {
  const rpc::CallResult kept = result;  // it may be the call's
  call_.reset();
  waits_ = false;
  if (watchers_.empty() || in_fragments() || !resumption_.on_end(kept)) {
    return finish(kept);
  }
  metrics_.resumes.add();
}

}  // namespace gatehouse::services
