#include <deque>
#include <string>

#include "etcd/key_value.h"
#include "proto/rpc.pb.h"
#include "tests/sim/system/clients.h"

namespace gatehouse::system_sim {
namespace {

// Like etcd's client: one stream, a renewal after a third of the TTL, repeated until it is
// answered.
class LeaseHolder final : public Client, private rpc::ClientHandler {
 public:
  LeaseHolder(Session& session, int64_t ttl_s, bool repeats)
      : Client(session.world(), /*interval_ms=*/300),
        session_(session),
        ttl_s_(ttl_s),
        repeats_(repeats) {}

  std::string describe() const override { return "lease holder " + session_.describe(); }
  bool recovered(uint64_t since_ms) override { return held() && renewed_ms_ >= since_ms; }

 private:
  static constexpr uint64_t kTimeoutMs = 1000;

  uint64_t ttl_ms() const { return static_cast<uint64_t>(ttl_s_) * 1000; }
  bool held() const { return lease_ != 0 && epoch_ == world_.ledger.epoch(); }
  static std::string key_of(int64_t lease) {
    return std::string(kAreas[0]) + "lease/" + std::to_string(lease);
  }

  void step() override {
    if (granting_) return;
    if (!held()) return grant();
    const Change* last = world_.history().last(key_of(lease_));
    if (last == nullptr) return fail_safety("its acknowledged key is not stored");
    if (last->record.empty()) return on_lost(last->seen_ms);
    if (now_ms() < renewed_ms_ + ttl_ms() / 3) return;
    if (stream_ == nullptr) {
      sent_ms_.clear();
      stream_ = session_.open("/etcdserverpb.Lease/LeaseKeepAlive", *this);
    }
    if (!repeats_ && !sent_ms_.empty()) return;
    etcdserverpb::LeaseKeepAliveRequest request;
    request.set_id(lease_);
    stream_->send(request.SerializeAsString());
    sent_ms_.push_back(now_ms());
  }

  void grant() {
    stream_.reset();
    granting_ = true;
    lease_ = 0;
    epoch_ = world_.ledger.epoch();
    renewed_ms_ = now_ms();
    etcdserverpb::LeaseGrantRequest request;
    request.set_ttl(ttl_s_);
    session_.call<etcdserverpb::LeaseGrantResponse>(
        "/etcdserverpb.Lease/LeaseGrant", request, kTimeoutMs,
        [this](const Status& status, const auto& response) {
          granting_ = status.ok();
          if (status.ok()) attach_key(response.id());
        });
  }

  void attach_key(int64_t lease) {
    etcdserverpb::PutRequest request;
    request.set_key(key_of(lease));
    world_.written.emplace(request.key(), request.value());
    request.set_lease(lease);
    session_.call<etcdserverpb::PutResponse>("/etcdserverpb.KV/Put", request, kTimeoutMs,
                                             [this, lease](const Status& status, const auto&) {
                                               granting_ = false;
                                               if (status.ok()) lease_ = lease;
                                             });
  }

  void on_lost(uint64_t at_ms) {
    const std::string what = "lease of " + std::to_string(ttl_s_) + " s, renewed at " +
                             std::to_string(renewed_ms_) + " ms, was revoked";
    if (at_ms < renewed_ms_ + ttl_ms()) fail_safety(what + " early");
    if (world_.promised_since(renewed_ms_ + ttl_ms() / 3))
      fail_progress(what + " despite keep-alives");
    lease_ = 0;
  }

  void on_message(std::string_view message) override {
    etcdserverpb::LeaseKeepAliveResponse response;
    if (!rpc::parse_message(message, response).ok() || sent_ms_.empty()) {
      return fail_safety("unexpected keep-alive response");
    }
    kernel_.note("lease renewed", session_.server(), static_cast<uint64_t>(response.ttl()),
                 sent_ms_.front());
    if (!held()) return;
    if (response.ttl() <= 0) return on_lost(now_ms());
    ++world_.counts.renewals;
    renewed_ms_ = sent_ms_.front();
    sent_ms_.pop_front();
    stream_->want_message();
  }

  void on_finish(const rpc::CallResult& result) override {
    session_.on_error("keep-alive ended: " + result.status.message());
    stream_.reset();
  }

  Session& session_;
  const int64_t ttl_s_;
  const bool repeats_;
  bool granting_ = false;
  int64_t lease_ = 0;
  size_t epoch_ = 0;
  uint64_t renewed_ms_ = 0;       // when the last acknowledged renewal was sent
  std::deque<uint64_t> sent_ms_;  // of unanswered renewals
  std::unique_ptr<rpc::ClientCall> stream_;
};

class ServiceObserver final : public Client {
 public:
  ServiceObserver(World& world, const ProxyHost& proxy, int64_t ttl_s)
      : Client(world, /*interval_ms=*/500),
        proxy_(proxy),
        key_(proxy.service_key()),
        ttl_ms_(static_cast<uint64_t>(ttl_s) * 1000) {}

  std::string describe() const override { return "service record of " + proxy_.name(); }

  bool recovered(uint64_t) override {
    const Change* last = world_.history().last(key_);
    etcd::KeyValue pair;
    return last != nullptr && etcd::parse_key_value(last->record, pair) && pair.lease != 0 &&
           pair.value == proxy_.service_value();
  }

 private:
  void step() override {
    const Epoch& history = world_.history();
    while (const Change* change = history.next(key_, revision_)) {
      // The renewal was due when two thirds of the TTL were left.
      if (change->record.empty() && world_.promised_since(change->seen_ms - ttl_ms_ * 2 / 3)) {
        fail_progress("deleted at revision " + std::to_string(change->revision));
      }
      revision_ = change->revision;
    }
    revision_ = history.revision();
  }

  const ProxyHost& proxy_;
  const std::string key_;
  const uint64_t ttl_ms_;
  int64_t revision_ = 0;  // checked up to here
};

}  // namespace

std::unique_ptr<Client> make_lease_holder(Session& session, int64_t ttl_s, bool repeats) {
  return std::make_unique<LeaseHolder>(session, ttl_s, repeats);
}

std::unique_ptr<Client> make_service_observer(World& world, const ProxyHost& proxy, int64_t ttl_s) {
  return std::make_unique<ServiceObserver>(world, proxy, ttl_s);
}

}  // namespace gatehouse::system_sim
