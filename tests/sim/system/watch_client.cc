#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "proto/rpc.pb.h"
#include "tests/sim/system/clients.h"
#include "tests/sim/system/watch_contract.h"

namespace gatehouse::system_sim {
namespace {

class Watcher final : public Client, private rpc::ClientHandler {
 public:
  Watcher(Session& session, std::string prefix)
      : Client(session.world(), /*interval_ms=*/200),
        session_(session),
        prefix_(std::move(prefix)) {}

  std::string describe() const override {
    return "watcher of " + prefix_ + " " + session_.describe();
  }

  bool recovered(uint64_t since_ms) override {
    return forbidden_at(now_ms()) || (created_ && follow_restore() && due_ms() > since_ms);
  }

  // A mirror must cancel its watchers. Members cannot, without --bump-revision, so the operator
  // restarts all other watchers.
  void on_restore(const std::set<HostId>& mirrored) override {
    if (slow() || !created_ || !established_ || !mirrored.contains(session_.server())) close();
  }

 private:
  bool slow() const { return prefix_ == kBulkPrefix; }
  bool paused() const { return slow() && world_.slow_clients_paused; }

  bool forbidden_at(uint64_t ms) const {
    return ms > world_.auth_enabled_ms && !session_.may_read(prefix_);
  }

  // When the oldest event that it has not received was committed.
  uint64_t due_ms() {
    const Change* next = revision_ == 0 ? nullptr : world_.history().next(prefix_, revision_);
    return next == nullptr ? kNever : next->seen_ms;
  }

  // A watch may continue after a restore only if none of its events were lost. False otherwise.
  bool follow_restore() {
    if (epoch_ == world_.ledger.epoch()) return true;
    const Epoch& before = world_.ledger.at(epoch_);
    if (before.range(prefix_, revision_) != world_.history().range(prefix_, revision_))
      return false;
    epoch_ = world_.ledger.epoch();
    return true;
  }

  void step() override {
    if (paused()) return;
    if (slow() && stream_ != nullptr) stream_->want_message();
    if (!slow() && !forbidden_at(now_ms()) && world_.overdue(due_ms(), world_.bounds.read_ms)) {
      fail_progress("stuck at revision " + std::to_string(revision_));
    }
    if (stream_ == nullptr) return open();
    // Only a watcher that is current leaves, so that a new stream cannot hide a stuck one.
    if (!created_ || epoch_ != world_.ledger.epoch() || due_ms() != kNever) return;
    if (kernel_.one_in(session_.may_read(prefix_) ? 40 : 5)) {
      close();
      // Start over: from the present, or from a revision in the near future.
      revision_ = kernel_.one_in(2)
                      ? 0
                      : world_.history().revision() + static_cast<int64_t>(kernel_.between(0, 3));
    } else if (kernel_.one_in(20)) {
      etcdserverpb::WatchRequest request;
      request.mutable_progress_request();
      stream_->send(request.SerializeAsString());
    }
  }

  void open() {
    if (std::exchange(epoch_, world_.ledger.epoch()) != world_.ledger.epoch()) revision_ = 0;
    etcdserverpb::WatchRequest request;
    etcdserverpb::WatchCreateRequest& create = *request.mutable_create_request();
    create.set_key(prefix_);
    create.set_range_end(prefix_end(prefix_));
    if (revision_ != 0) create.set_start_revision(revision_ + 1);
    kernel_.note("watch opens " + prefix_, session_.server(), static_cast<uint64_t>(revision_));
    opened_ms_ = now_ms();
    stream_ = session_.open("/etcdserverpb.Watch/Watch", *this);
    stream_->send(request.SerializeAsString());
  }

  void close() {
    stream_.reset();
    created_ = false;
  }

  void on_message(std::string_view message) override {
    etcdserverpb::WatchResponse response;
    if (!rpc::parse_message(message, response).ok()) return fail_safety("malformed response");
    const int64_t header = response.header().revision();
    kernel_.note("watch response " + prefix_, session_.server(), static_cast<uint64_t>(header),
                 static_cast<uint64_t>(response.events_size()));
    world_.history();
    if (response.canceled()) return on_canceled(response);
    if (!paused()) stream_->want_message();
    if (response.created()) {
      created_ = true;
      established_ = revision_ <= header && world_.promised_since(opened_ms_);
      if (revision_ != 0) return;
      revision_ = header;
      // The request has waited across a restore, so the watch begins in the restored history.
      if (header > world_.ledger.at(epoch_).revision()) epoch_ = world_.ledger.epoch();
      return;
    }
    if (violation(response)) follow_restore();
    if (const auto what = violation(response)) return fail_safety(*what);
    if (response.events().empty()) revision_ = std::max(revision_, header);
    for (const auto& event : response.events()) {
      established_ = established_ || world_.promised_since(now_ms());
      ++world_.counts.watch_events;
      revision_ = event.kv().mod_revision();
      const Change* change = world_.ledger.at(epoch_).next(prefix_, revision_ - 1);
      if (forbidden_at(change->seen_ms)) {
        fail_safety("received revision " + std::to_string(revision_) + " without permission");
      }
    }
  }

  std::optional<std::string> violation(const etcdserverpb::WatchResponse& response) const {
    return watch_violation(world_.ledger.at(epoch_), prefix_, revision_, response);
  }

  void on_canceled(const etcdserverpb::WatchResponse& response) {
    session_.on_error("watch canceled: " + response.cancel_reason());
    if (response.compact_revision() != 0) {
      kernel_.count("path/watch canceled as compacted");
      revision_ = 0;
    }
    close();
  }

  void on_finish(const rpc::CallResult& result) override {
    session_.on_error("watch ended: " + result.status.message());
    close();
  }

  Session& session_;
  const std::string prefix_;
  size_t epoch_ = 0;
  int64_t revision_ = 0;  // it has all events up to here; 0: the server chooses the start
  uint64_t opened_ms_ = 0;
  bool created_ = false;
  bool established_ = false;  // the cluster has confirmed the position of this stream
  std::unique_ptr<rpc::ClientCall> stream_;
};

}  // namespace

std::unique_ptr<Client> make_watcher(Session& session, std::string prefix) {
  return std::make_unique<Watcher>(session, std::move(prefix));
}

}  // namespace gatehouse::system_sim
