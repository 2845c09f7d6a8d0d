#include "tests/sim/system/watch_streams.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "proto/rpc.pb.h"
#include "tests/sim/system/watch_contract.h"

namespace gatehouse::system_sim {
namespace {

std::string stream_directory(uint64_t number) { return "/streams/" + std::to_string(number) + "/"; }

std::string any_stream_prefix(Kernel& kernel) {
  if (kernel.one_in(3)) return kConfiguredStreamPrefix;
  return stream_directory(kernel.now_ms() / kStreamRotationMs - (kernel.one_in(4) ? 1 : 0));
}

class StreamWriter final : public Client {
 public:
  explicit StreamWriter(Session& session)
      : Client(session.world(), /*interval_ms=*/20), session_(session) {}

  std::string describe() const override { return "stream writer " + session_.describe(); }
  bool recovered(uint64_t since_ms) override { return succeeded_ms_ >= since_ms; }

 private:
  static constexpr size_t kMaxInFlight = 4;
  static constexpr uint64_t kBurstValues = 20;
  static constexpr size_t kBurstValueBytes = 50'000;

  void step() override {
    if (in_flight_ == kMaxInFlight) return;
    if (burst_left_ == 0 && world_.watch_churn && kernel_.one_in(150)) {
      burst_prefix_ = any_stream_prefix(kernel_);
      burst_left_ = kBurstValues;
    }
    etcdserverpb::TxnRequest request;
    const auto put = [&](const std::string& key, size_t padding) {
      etcdserverpb::PutRequest& operation = *request.add_success()->mutable_request_put();
      operation.set_key(key);
      operation.set_value(std::to_string(now_ms()).append(padding, 'v'));
    };
    if (burst_left_ > 0) {
      put(burst_prefix_ + std::to_string(--burst_left_), kBurstValueBytes);
    } else if (kernel_.one_in(20)) {
      auto& operation = *request.add_success()->mutable_request_delete_range();
      operation.set_key(any_stream_prefix(kernel_));
      operation.set_range_end(prefix_end(operation.key()));
    } else {
      for (uint64_t keys = kernel_.between(1, 3); keys > 0; --keys) {
        put(any_stream_prefix(kernel_) + std::to_string(keys), 0);
      }
    }
    ++in_flight_;
    session_.call<etcdserverpb::TxnResponse>("/etcdserverpb.KV/Txn", request, /*timeout_ms=*/3000,
                                             [this](const Status& status, const auto&) {
                                               --in_flight_;
                                               if (status.ok()) succeeded_ms_ = now_ms();
                                             });
  }

  Session& session_;
  size_t in_flight_ = 0;
  uint64_t succeeded_ms_ = 0;
  std::string burst_prefix_;
  uint64_t burst_left_ = 0;
};

class SharedStream final : public Client, private rpc::ClientHandler {
 public:
  SharedStream(Session& session, ResumeRule rule, bool compaction)
      : Client(session.world(), /*interval_ms=*/50),
        session_(session),
        rule_(rule),
        compaction_(compaction) {}

  std::string describe() const override {
    return (rule_ == ResumeRule::kGo ? "Go stream of " : "Node stream of ") + session_.describe();
  }

  // Each watcher has had an answer to a progress request that covers all changes before that time.
  bool recovered(uint64_t since_ms) override {
    const Epoch& history = world_.history();
    return watches_.size() >= kWatches && std::ranges::all_of(watches_, [&](const Watch& watch) {
             const size_t covered = history.position_after(watch.answered);
             return covered > 0 && history.changes[covered - 1].seen_ms > since_ms;
           });
  }

 private:
  using Response = etcdserverpb::WatchResponse;
  static constexpr size_t kWatches = 4;

  struct Watch {
    std::string prefix;
    int64_t start = 0;     // where the client library would resume; 0: at the present
    int64_t received = 0;  // it has all events up to this revision
    int64_t answered = 0;  // the revision of the last answer to a progress request
    std::optional<int64_t> id;
    bool canceling = false;
    bool mirrored = false;  // its proxy has a mirror of the range, which has watchers
  };

  bool paused() const { return world_.watch_churn && now_ms() < paused_until_ms_; }
  bool churn(uint64_t one_in) { return world_.watch_churn && kernel_.one_in(one_in); }

  void step() override {
    if (stream_ == nullptr) stream_ = session_.open("/etcdserverpb.Watch/Watch", *this);
    observe_mirrors();
    if (!paused()) {
      stream_->want_message();
      if (churn(40)) paused_until_ms_ = now_ms() + kernel_.between(100, 1500);
    }
    if (kernel_.one_in(2)) {
      etcdserverpb::WatchRequest request;
      request.mutable_progress_request();
      send(request);
      kernel_.count("watch streams/progress requests");
    }
    replace_watches();
    create_next();
  }

  void replace_watches() {
    constexpr uint64_t kSettleMs = 600;
    const uint64_t next = (now_ms() - kSettleMs) / kStreamRotationMs + 1;
    if (std::exchange(next_directory_, next) != next) {
      waits_for_directory_ = churn(2);
      if (waits_for_directory_) watch_next_directory();
    }
    if (watches_.size() < kWatches) {
      add_watch(any_stream_prefix(kernel_));
    } else if (!waits_for_directory_ && churn(10)) {
      cancel(watches_[kernel_.entropy().below(watches_.size())]);
    }
  }

  // These watchers start at a member. All but one may find a mirror when their first event arrives.
  void watch_next_directory() {
    for (Watch& watch : watches_) cancel(watch);
    add_watch(stream_directory(kernel_.entropy().next()));
    for (size_t i = 1; i < kWatches; ++i) add_watch(stream_directory(next_directory_));
  }

  void send(const etcdserverpb::WatchRequest& request) {
    kernel_.note(describe() + " sends", static_cast<uint64_t>(request.request_union_case()),
                 static_cast<uint64_t>(request.create_request().start_revision()));
    stream_->send(request.SerializeAsString());
  }

  void add_watch(std::string prefix) {
    Watch& watch = watches_.emplace_back();
    watch.prefix = std::move(prefix);
    if (kernel_.one_in(2)) return;
    // In the past, or occasionally in the near future.
    const auto back = static_cast<int64_t>(kernel_.between(0, 60)) - 3;
    watch.received = std::max<int64_t>(1, world_.history().revision() - back);
    watch.start = watch.received + 1;
  }

  void cancel(Watch& watch) {
    if (!watch.id || std::exchange(watch.canceling, true)) return;
    etcdserverpb::WatchRequest request;
    request.mutable_cancel_request()->set_watch_id(*watch.id);
    send(request);
  }

  std::vector<Watch>::iterator find(std::optional<int64_t> id) {
    return std::ranges::find(watches_, id, &Watch::id);
  }

  // Both libraries create one watcher at a time, and let the server choose its ID.
  void create_next() {
    const auto watch = find(std::nullopt);
    if (watch == watches_.end() || std::exchange(creating_, true)) return;
    etcdserverpb::WatchRequest request;
    etcdserverpb::WatchCreateRequest& create = *request.mutable_create_request();
    create.set_key(watch->prefix);
    create.set_range_end(prefix_end(watch->prefix));
    create.set_start_revision(watch->start);
    create.set_progress_notify(rule_ == ResumeRule::kNode || kernel_.one_in(2));
    send(request);
  }

  void observe_mirrors() {
    const auto proxy = std::ranges::find(world_.proxies, session_.server(), &ProxyHost::host);
    if (proxy == world_.proxies.end() || !proxy->running()) return;
    for (Watch& watch : watches_) {
      const bool before = std::exchange(watch.mirrored, proxy->has_watched_mirror(watch.prefix));
      if (!watch.id || before == watch.mirrored) continue;
      kernel_.count(before ? "watch streams/watchers that lost a mirror"
                           : "watch streams/watchers that gained a mirror");
    }
  }

  bool mixed() const {
    const auto has = [this](bool mirrored) {
      return std::ranges::any_of(
          watches_, [&](const Watch& watch) { return watch.id && watch.mirrored == mirrored; });
    };
    return has(true) && has(false);
  }

  void close() {
    kernel_.note(describe() + " closes");
    stream_.reset();
    creating_ = false;
    std::erase_if(watches_, [](const Watch& watch) { return watch.canceling; });
    for (Watch& watch : watches_) watch.id.reset();
  }

  void on_message(std::string_view message) override {
    Response response;
    if (!rpc::parse_message(message, response).ok()) return fail_safety("malformed response");
    kernel_.note(describe() + (response.created() ? " created " : " receives for ") +
                     std::to_string(response.watch_id()),
                 static_cast<uint64_t>(response.header().revision()),
                 static_cast<uint64_t>(response.events_size()), response.canceled());
    if (!paused()) stream_->want_message();
    if (response.created()) return on_created(response);
    if (response.canceled()) return on_canceled(response);

    const bool notification = response.events().empty();
    if (notification && response.watch_id() == -1) {
      on_progress(response);
    } else if (const auto watch = find(response.watch_id()); watch != watches_.end()) {
      if (notification) kernel_.count("watch streams/notifications of one watcher");
      advance(*watch, response);
    } else {
      fail_safety("a response for unknown watcher " + std::to_string(response.watch_id()));
    }
    const bool large = message.size() > kBulkValueBytes;
    if (!churn(large ? 8 : (notification ? 40 : 300))) return;
    kernel_.count(notification ? kCutAfterProgress : kCutAfterEvents);
    close();
  }

  void on_created(const Response& response) {
    if (!std::exchange(creating_, false)) return fail_safety("an unrequested watcher was created");
    if (response.canceled()) {
      // The token is missing or has expired. Only a new stream can carry another one.
      session_.on_error("watch refused: " + response.cancel_reason());
      return close();
    }
    if (find(response.watch_id()) != watches_.end()) return fail_safety("a duplicate watch ID");
    observe_mirrors();
    Watch& watch = *find(std::nullopt);
    watch.id = response.watch_id();
    // After this response the libraries resume wrongly even with etcd, so they are not imitated.
    if (watch.start == 0) {
      watch.received = response.header().revision();
      watch.start = watch.received + 1;
    }
    create_next();
  }

  void on_canceled(const Response& response) {
    const auto watch = find(response.watch_id());
    // A compaction can cross the client's request, and then both are reported.
    if (watch == watches_.end()) return;
    if (compaction_ && response.compact_revision() > watch->received) {
      kernel_.count("path/watch canceled as compacted");
    } else if (!watch->canceling) {
      fail_safety(watch->prefix + " was canceled: " + response.ShortDebugString());
    }
    watches_.erase(watch);
  }

  void on_progress(const Response& response) {
    kernel_.count("watch streams/progress answers");
    if (mixed()) kernel_.count(kMixedProgress);
    for (Watch& watch : watches_) {
      if (!watch.id || watch.canceling) continue;
      advance(watch, response);
      watch.answered = response.header().revision();
    }
  }

  void advance(Watch& watch, const Response& response) {
    const Epoch& history = world_.history();
    const int64_t header = response.header().revision();
    if (header > history.revision()) return fail_safety("a header has a future revision");
    if (const auto violation = watch_violation(history, watch.prefix, watch.received, response)) {
      return fail_safety("watcher " + std::to_string(*watch.id) + " of " + watch.prefix + ": " +
                         *violation);
    }
    watch.start = header + 1;
    if (response.events().empty()) return;
    world_.counts.watch_events += static_cast<uint64_t>(response.events_size());
    watch.received = response.events().rbegin()->kv().mod_revision();
    if (rule_ == ResumeRule::kGo) watch.start = watch.received + 1;
    const bool batch = response.events(0).kv().mod_revision() < watch.received;
    if (batch && response.ByteSizeLong() > kBulkValueBytes &&
        history.next(watch.prefix, watch.received) != nullptr) {
      kernel_.count(kPartialBacklog);
    }
  }

  void on_finish(const rpc::CallResult& result) override {
    session_.on_error("watch ended: " + result.status.message());
    close();
  }

  Session& session_;
  const ResumeRule rule_;
  const bool compaction_;
  std::vector<Watch> watches_;
  bool creating_ = false;  // the first watch without an ID has been requested
  uint64_t next_directory_ = 0;
  bool waits_for_directory_ = false;
  uint64_t paused_until_ms_ = 0;
  std::unique_ptr<rpc::ClientCall> stream_;
};

}  // namespace

std::unique_ptr<Client> make_watch_stream(Session& session, ResumeRule rule, bool compaction) {
  return std::make_unique<SharedStream>(session, rule, compaction);
}

std::unique_ptr<Client> make_stream_writer(Session& session) {
  return std::make_unique<StreamWriter>(session);
}

}  // namespace gatehouse::system_sim
