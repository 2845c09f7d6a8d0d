#include "tests/sim/system/stalled_member.h"

#include <memory>
#include <string>

#include "proto/rpc.pb.h"

namespace gatehouse::system_sim {
namespace {

// Has one write in flight at a time.
class PatientWriter final : public Client {
 public:
  explicit PatientWriter(Session& session)
      : Client(session.world(), /*interval_ms=*/40), session_(session) {}

  std::string describe() const override { return "patient writer " + session_.describe(); }
  bool recovered(uint64_t since_ms) override { return succeeded_ms_ >= since_ms; }

 private:
  static constexpr uint64_t kNoDeadlineMs = 3'600'000;

  void step() override {
    if (std::exchange(waiting_, true)) return;
    etcdserverpb::PutRequest request;
    request.set_key("/patient");
    request.set_value(std::to_string(now_ms()));
    world_.written.emplace(request.key(), request.value());
    session_.call<etcdserverpb::PutResponse>(
        "/etcdserverpb.KV/Put", request, kNoDeadlineMs, [this](const Status& status, const auto&) {
          waiting_ = false;
          if (status.ok()) {
            succeeded_ms_ = now_ms();
          } else if (!status.message().starts_with("etcdserver: ")) {
            fail_safety("the proxy gave up a write that may still arrive: " + status.message());
          }
        });
  }

  Session& session_;
  bool waiting_ = false;
  uint64_t succeeded_ms_ = 0;
};

}  // namespace

void stalled_member(Deployment& deployment) {
  World& world = deployment.world();
  Kernel& kernel = world.kernel;
  for (const ProxyHost& proxy : world.proxies) {
    deployment.add_client(
        proxy.host(), [](Session& session) { return std::make_unique<PatientWriter>(session); });
  }
  deployment.wait(kernel.between(200, 2000));
  MemberHost& member = deployment.victim();
  if (kernel.one_in(3)) {
    member.set_sync_time(kernel.between(1200, 5000));
  } else if (kernel.one_in(2)) {
    kernel.freeze(member.host(), true);
  } else {
    for (const ProxyHost& proxy : world.proxies) {
      kernel.sockets().partition(proxy.host(), member.host());
    }
  }
  deployment.wait(kernel.between(500, 12'000));
  deployment.finish();
}

}  // namespace gatehouse::system_sim
