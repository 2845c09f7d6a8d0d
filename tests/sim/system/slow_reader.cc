#include <string>

#include "proto/rpc.pb.h"
#include "tests/sim/system/clients.h"

namespace gatehouse::system_sim {
namespace {

class SlowReader final : public Client, private rpc::ClientHandler {
 public:
  explicit SlowReader(Session& session)
      : Client(session.world(), /*interval_ms=*/100), session_(session) {}

  std::string describe() const override { return "slow reader " + session_.describe(); }
  bool recovered(uint64_t) override { return call_ == nullptr; }
  void on_restore(const std::set<HostId>&) override { call_.reset(); }

 private:
  void step() override {
    if (call_ != nullptr && !world_.slow_clients_paused) call_->want_message();
    if (call_ != nullptr || !world_.slow_clients_paused) return;
    const Epoch& history = world_.history();
    if (history.last(bulk_key(kBulkKeys - 1)) == nullptr) return;
    etcdserverpb::RangeRequest request;
    request.set_key(kBulkPrefix);
    request.set_range_end(prefix_end(kBulkPrefix));
    received_.clear();
    call_ = session_.open("/etcdserverpb.KV/Range", *this);
    call_->send(request.SerializeAsString());
    call_->half_close();
  }

  bool accepts_parts() const override { return true; }
  void on_message(std::string_view message) override { on_part(message, 0); }
  void on_part(std::string_view part, size_t remaining) override {
    received_ += part;
    if (!world_.slow_clients_paused) call_->want_message();
    // Some clients use a complete message without waiting for the status.
    etcdserverpb::RangeResponse response;
    if (remaining > 0 || !rpc::parse_message(received_, response).ok()) return;
    std::string records;
    for (const auto& pair : response.kvs()) pair.AppendToString(&records);
    if (records != world_.history().range(kBulkPrefix, response.header().revision())) {
      fail_safety("its list is not in the cluster's history");
    }
    kernel_.count("path/paused list completed");
  }

  void on_finish(const rpc::CallResult& result) override {
    if (!result.status.ok()) {
      session_.on_error(result.status.message());
      if (!received_.empty()) kernel_.count("path/paused list canceled");
    }
    call_.reset();
  }

  Session& session_;
  std::string received_;
  std::unique_ptr<rpc::ClientCall> call_;
};

}  // namespace

std::unique_ptr<Client> make_slow_reader(Session& session) {
  return std::make_unique<SlowReader>(session);
}

}  // namespace gatehouse::system_sim
