#include "proxy/mirror/feed_streams.h"

#include <algorithm>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "common/codec/proto_fields.h"
#include "common/env/executor.h"
#include "etcd/access_grant.h"
#include "etcd/client/requests.h"
#include "etcd/fields.h"
#include "etcd/history.h"
#include "etcd/history_metadata.h"
#include "etcd/watch_frames.h"
#include "etcd/watch_messages.h"
#include "proxy/mirror/extent.h"
#include "proxy/upstream/upstream.h"

namespace gatehouse::mirror {

class FeedStream final : public std::enable_shared_from_this<FeedStream>,
                         private rpc::ClientHandler {
 public:
  FeedStream(upstream::Upstream& upstream, Caller caller, const FeedStreams::Request& request)
      : caller_(std::move(caller)),
        max_connection_(request.max_connection),
        sharing_(request.sharing),
        progress_timer_(upstream.executor(), [this] { send_progress_request(); }) {
    rpc::CallOptions options;
    options.metadata.emplace_back(etcd::kAskHistoryKey, "true");
    options.metadata.emplace_back(etcd::kAskGrantKey, "true");
    // A member without a leader then ends the stream, and the feeds find another. They could not
    // with borrowed credentials, which may have expired.
    if (caller_.own) options.metadata.emplace_back("hasleader", "true");
    // Window updates wait behind the clients' uploads, which such a mirror then receives as events.
    options.permanent = sharing_ == FeedStreams::Sharing::kNone;
    call_ = caller_.open_watch(upstream, {.max_connection = max_connection_}, std::move(options),
                               *this);
  }

  bool admits(const Caller& caller, const FeedStreams::Request& request) const {
    return call_ && !closed_ && unanswered_ <= kMaxUnanswered && request.sharing == sharing_ &&
           request.max_connection == max_connection_ && caller.own == caller_.own &&
           caller.credentials == caller_.credentials;
  }

  int64_t add(const FeedStreams::Request& request, rpc::ClientHandler& handler) {
    const int64_t id = next_id_++;
    watches_.emplace(id, Watch{.handler = &handler,
                               .on_backlog = request.on_backlog,
                               .on_access_version = request.on_access_version,
                               .history_id = request.history_id,
                               .earlier_requests = unanswered_});
    creations_.push_back(id);
    // From the next revision, etcd would not report a compaction that has removed its deletions. Nor
    // do members report progress while a watcher waits for a future revision.
    call_->send(client::encode_watch(request.range, {.start_revision = request.after,
                                                     .progress_notify = true,
                                                     .watch_id = kFirstId + id,
                                                     .no_events = request.no_events}));
    return id;
  }

  void remove(int64_t id) {
    watches_.erase(id);
    if (watches_.empty()) call_.reset();
    if (call_) call_->send(etcd::encode_cancel(first_id_ + id));
    release(id);
  }

  void release(int64_t id) {
    if (readers_.erase(id) > 0 && readers_.empty() && call_) call_->want_message();
  }

  bool relayed() const { return first_id_ != kFirstId; }
  bool through_proxy() const { return through_proxy_ || relayed(); }
  bool answers_progress() const { return answers_progress_; }
  void request_progress() {
    if (!progress_timer_.armed()) progress_timer_.arm(0);
  }

 private:
  // Bounds the notifications that a new watch has to skip.
  static constexpr size_t kMaxUnanswered = 50;
  // etcd's gRPC proxy gives itself away by numbering the watchers from 0 instead.
  static constexpr int64_t kFirstId = 10'000;

  struct Watch {
    rpc::ClientHandler* handler;
    std::function<void(bool)> on_backlog;
    std::function<void(uint64_t)> on_access_version;
    uint64_t history_id;
    // The responses to requests that preceded the watch can follow its creation without covering
    // it. Their revisions do not exceed that of the creation.
    size_t earlier_requests;
    int64_t created_revision = 0;  // 0: not created yet
  };

  void send_progress_request() {
    if (!call_ || !call_->can_send()) return;
    ++unanswered_;
    if (!ahead_of_progress_) ahead_of_progress_ = 0;
    call_->send(etcd::encode_progress());
  }

  void set_ahead_of_progress(std::optional<size_t> bytes) {
    const bool backlog = bytes > kSmallBytes;
    if ((std::exchange(ahead_of_progress_, bytes) > kSmallBytes) == backlog) return;
    for (const auto& [id, watch] : watches_) {
      if (watch.on_backlog) watch.on_backlog(backlog);
    }
  }

  void route_progress(int64_t revision) {
    answers_progress_ = true;
    if (unanswered_ > 0) --unanswered_;
    set_ahead_of_progress(std::nullopt);
    for (auto& [id, watch] : watches_) {
      const bool created = watch.created_revision != 0;
      if (created && revision > watch.created_revision) watch.earlier_requests = 0;
      if (watch.earlier_requests > 0) {
        --watch.earlier_requests;
      } else if (created) {
        recipients_.push_back(id);
      }
    }
  }

  // A refusal names no watcher, but a member answers creations in order. etcd's gRPC proxy does not.
  // Its numbers agree with ours only until it refuses one.
  void route_creation(const etcd::WatchResponseHead& head) {
    if (creations_.empty()) return;
    if (!head.canceled && head.watch_id < kFirstId) first_id_ = 0;
    const auto creation = head.canceled ? creations_.begin()
                                        : std::ranges::find(creations_, head.watch_id - first_id_);
    const bool unordered_refusal = head.canceled && head.revision == 0 && creations_.size() > 1;
    if (creation == creations_.end() || unordered_refusal) {
      return on_finish({unavailable("the server does not use the requested watch IDs"), {}});
    }
    const int64_t id = *creation;
    creations_.erase(creation);
    closed_ = closed_ || head.canceled;
    const auto found = watches_.find(id);
    if (found == watches_.end()) return;
    if (head.canceled && id > 0) {
      // The stream's token may be older than the caller's, so the caller is not to blame yet.
      return found->second.handler->on_finish({unavailable(std::string(head.cancel_reason)), {}});
    }
    if (const uint64_t own = found->second.history_id;
        own != 0 && history_id_.value_or(own) != own) {
      closed_ = true;
      return found->second.handler->on_finish(
          {{StatusCode::kFailedPrecondition, "the member has another history"}, {}});
    }
    found->second.created_revision = head.revision;
    if (!head.canceled) announce_access_version(found->second);
    recipients_.push_back(id);
  }

  void announce_access_version(const Watch& watch) const {
    if (watch.on_access_version) watch.on_access_version(access_version_);
  }

  void on_grant(std::string_view encoded) {
    access_version_ = etcd::decode_grant(encoded).value_or(etcd::AccessGrant()).oldest_valid;
    for (const auto& [id, watch] : watches_) {
      if (watch.created_revision != 0) announce_access_version(watch);
    }
  }

  void route(const etcd::WatchResponseHead& head) {
    recipients_.clear();
    if (head.watch_id == etcd::kGrantWatchId) return on_grant(head.cancel_reason);
    if (head.created) return route_creation(head);
    if (head.watch_id == etcd::kNoWatchId) return route_progress(head.revision);
    recipients_.push_back(head.watch_id - first_id_);
  }

  // rpc::ClientHandler
  void on_initial_metadata(const rpc::Metadata& metadata) override {
    through_proxy_ = rpc::find(metadata, etcd::kThroughProxyKey).has_value();
    if (const auto history = rpc::find(metadata, etcd::kHistoryKey)) {
      history_id_ = etcd::decode_history(*history).value_or(etcd::History()).id;
      answers_progress_ = true;  // it is a Gatehouse member
    }
  }
  void on_message(std::string_view response) override { on_part(response, 0); }
  bool accepts_parts() const override { return true; }
  void on_part(std::string_view bytes, size_t remaining) override {
    const std::shared_ptr<FeedStream> alive = shared_from_this();
    if (!std::exchange(in_message_, remaining > 0)) route(etcd::parse_watch_response(bytes));
    if (ahead_of_progress_) set_ahead_of_progress(*ahead_of_progress_ + bytes.size());
    readers_.insert(etcd::kNoWatchId);  // stands for this loop
    for (const int64_t id : recipients_) {
      const auto found = watches_.find(id);
      if (found == watches_.end()) continue;
      readers_.insert(id);
      found->second.handler->on_part(bytes, remaining);
    }
    release(etcd::kNoWatchId);
  }
  void on_finish(const rpc::CallResult& result) override {
    const std::shared_ptr<FeedStream> alive = shared_from_this();
    const std::unique_ptr<rpc::ClientCall> ended = std::move(call_);  // it may own the result
    while (!watches_.empty())
      watches_.extract(watches_.begin()).mapped().handler->on_finish(result);
  }

  const Caller caller_;
  const uint64_t max_connection_;
  const FeedStreams::Sharing sharing_;
  env::Timer progress_timer_;
  std::unique_ptr<rpc::ClientCall> call_;  // null once it has ended
  std::map<int64_t, Watch> watches_;
  int64_t next_id_ = 0;
  int64_t first_id_ = kFirstId;    // what the server adds to our IDs
  std::deque<int64_t> creations_;  // not answered yet
  bool closed_ = false;            // to new watches
  size_t unanswered_ = 0;  // progress requests, including those that the member has ignored
  std::optional<size_t> ahead_of_progress_;  // bytes received while an answer is awaited
  std::optional<uint64_t> history_id_;       // none from etcd; 0 until the member knows its own
  uint64_t access_version_ = 0;
  bool answers_progress_ = false;
  bool through_proxy_ = false;

  bool in_message_ = false;
  std::vector<int64_t> recipients_;  // of the current message
  std::set<int64_t> readers_;        // those that have not asked for the next part yet
};

FeedWatch::FeedWatch(std::shared_ptr<FeedStream> stream, int64_t id)
    : stream_(std::move(stream)), id_(id) {}

FeedWatch::~FeedWatch() { stream_->remove(id_); }

void FeedWatch::want_message() { stream_->release(id_); }

void FeedWatch::request_progress() { stream_->request_progress(); }

bool FeedWatch::relayed() const { return stream_->relayed(); }

bool FeedWatch::through_proxy() const { return stream_->through_proxy(); }

bool FeedWatch::answers_progress() const { return stream_->answers_progress(); }

std::shared_ptr<FeedStream> FeedStreams::stream_for(const Caller& caller, const Request& request) {
  std::erase_if(shared_, [](const auto& stream) { return stream.expired(); });
  for (const auto& each : shared_) {
    std::shared_ptr<FeedStream> stream = each.lock();
    if (stream->admits(caller, request)) return stream;
  }
  auto stream = std::make_shared<FeedStream>(upstream_, caller, request);
  if (request.sharing != Sharing::kNone) shared_.push_back(stream);
  return stream;
}

std::unique_ptr<FeedWatch> FeedStreams::watch(const Caller& caller, const Request& request,
                                              rpc::ClientHandler& handler) {
  std::shared_ptr<FeedStream> stream = stream_for(caller, request);
  const int64_t id = stream->add(request, handler);
  return std::make_unique<FeedWatch>(std::move(stream), id);
}

}  // namespace gatehouse::mirror
