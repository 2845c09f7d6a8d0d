#include "tests/sim/system/lying_watches.h"

#include <array>
#include <map>
#include <memory>
#include <string>

#include "proto/rpc.pb.h"
#include "tests/sim/system/liar.h"

namespace gatehouse::system_sim {
namespace {

constexpr uint64_t kRepairMs = 300'000;
constexpr uint64_t kReadTimeoutMs = 3000;

struct Directory {
  const char* prefix;
  uint64_t keys;
  size_t value_bytes;  // enough for a list to be worth a mirror

  std::string key(uint64_t number) const { return prefix + std::to_string(1000 + number); }
};
constexpr std::array<Directory, 2> kDirectories{
    {{"/lies/small/", 8, 1000}, {"/lies/large/", 120, 40}}};

// What the incident tells its clients, and they tell it.
struct Phase {
  bool writing = false;
  bool linearizable = false;  // such reads would reveal most lies before a periodic proof does
  std::map<std::string, uint64_t>
      right_since_ms;  // of serializable lists; kNever: the last was wrong
};

class Scribbler final : public Client {
 public:
  Scribbler(Session& session, std::shared_ptr<const Phase> phase)
      : Client(session.world(), /*interval_ms=*/100), session_(session), phase_(std::move(phase)) {}

  std::string describe() const override { return "writer of the lies' keys"; }
  bool recovered(uint64_t /*since_ms*/) override { return true; }

 private:
  void step() override {
    if (!phase_->writing) return;
    const Directory& directory = kDirectories[kernel_.between(0, 1)];
    const uint64_t first = kernel_.entropy().below(6);
    etcdserverpb::TxnRequest request;
    for (uint64_t number = first, end = first + kernel_.between(1, 2); number < end; ++number) {
      etcdserverpb::RequestOp& operation = *request.add_success();
      if (kernel_.one_in(3)) {
        operation.mutable_request_delete_range()->set_key(directory.key(number));
        continue;
      }
      operation.mutable_request_put()->set_key(directory.key(number));
      operation.mutable_request_put()->set_value(std::string(directory.value_bytes, 'w'));
    }
    session_.call<etcdserverpb::TxnResponse>(
        "/etcdserverpb.KV/Txn", request, kReadTimeoutMs,
        [this](const Status&, const auto& response) {
          world_.acknowledged = std::max(world_.acknowledged, response.header().revision());
        });
  }

  Session& session_;
  const std::shared_ptr<const Phase> phase_;
};

class Skeptic final : public Client {
 public:
  Skeptic(Session& session, std::shared_ptr<Phase> phase)
      : Client(session.world(), /*interval_ms=*/200), session_(session), phase_(std::move(phase)) {}

  std::string describe() const override { return "reader of the lies' keys"; }
  bool recovered(uint64_t /*since_ms*/) override { return true; }

 private:
  void step() override {
    const Directory& directory = kDirectories[++steps_ % 2];
    if (steps_ % 10 < 2) return read(directory.prefix, /*serializable=*/true);
    if (!phase_->linearizable) return;
    for (int reads = kernel_.one_in(3) ? 24 : 1; reads > 0; --reads) {
      read(kernel_.one_in(3) ? directory.prefix : directory.key(kernel_.entropy().below(8)),
           /*serializable=*/false);
    }
  }

  void read(const std::string& prefix, bool serializable) {
    etcdserverpb::RangeRequest request;
    request.set_key(prefix);
    if (prefix.ends_with('/')) request.set_range_end(prefix_end(prefix));
    request.set_serializable(serializable);
    session_.call<etcdserverpb::RangeResponse>(
        "/etcdserverpb.KV/Range", request, kReadTimeoutMs,
        [=, this, acknowledged = world_.acknowledged](const Status& status, const auto& response) {
          if (!status.ok()) return fail_progress("a read has failed: " + status.message());
          ++world_.counts.answers;
          std::string records;
          for (const auto& pair : response.kvs()) pair.AppendToString(&records);
          const Epoch& history = world_.history();
          const int64_t revision = serializable ? history.revision() : response.header().revision();
          const bool right = revision >= acknowledged && history.range(prefix, revision) == records;
          if (!right && !serializable)
            fail_safety("a linearizable read of " + prefix + " is wrong");
          // A proof must not make the next one overlook a change that the watch has yet to bring.
          if (!serializable && kernel_.one_in(2)) read(prefix, serializable);
          if (!serializable) return;
          uint64_t& since_ms = phase_->right_since_ms.try_emplace(prefix, kNever).first->second;
          since_ms = right ? std::min(since_ms, now_ms()) : kNever;
        });
  }

  Session& session_;
  const std::shared_ptr<Phase> phase_;
  uint64_t steps_ = 0;
};

void run_lying_watches(Deployment& deployment) {
  World& world = deployment.world();
  Kernel& kernel = world.kernel;
  const ProxyHost& proxy = world.proxies.front();
  for (const Directory& directory : kDirectories) {
    for (uint64_t number = 0; number < directory.keys; ++number) {
      deployment.put(directory.key(number), std::string(directory.value_bytes, 'v'));
    }
  }
  // The usual clients would make five minutes too expensive.
  deployment.dismiss_clients();
  deployment.repair();
  const auto phase = std::make_shared<Phase>();
  deployment.add_client(deployment.any_member().host(), [&](Session& session) {
    return std::make_unique<Scribbler>(session, phase);
  });
  deployment.add_client(
      proxy.host(), [&](Session& session) { return std::make_unique<Skeptic>(session, phase); });
  deployment.wait(5000);

  phase->writing = true;
  phase->linearizable = !kernel.one_in(3);
  kernel.set_lies(Kernel::Lies::kNow);
  deployment.wait(1000 * kernel.between(1, 6));
  phase->writing = false;
  deployment.wait(1000);
  kernel.set_lies(Kernel::Lies::kLater);
  phase->linearizable = false;

  // While a mirror is reloaded, members answer. So it has to stay right for longer than that takes.
  constexpr uint64_t kSteadyMs = 6000;
  phase->right_since_ms.clear();
  const bool repaired = deployment.wait_until(kRepairMs + kSteadyMs, [&] {
    return phase->right_since_ms.size() == kDirectories.size() &&
           std::ranges::all_of(phase->right_since_ms, [&](const auto& each) {
             return each.second <= kernel.now_ms() - kSteadyMs;
           });
  });
  if (!repaired)
    return kernel.fail_safety("a mirror is still wrong five minutes after a lost event");
  deployment.compare_members();
}

}  // namespace

AddressIncident lying_watches(Kernel& kernel) {
  kernel.set_lies(Kernel::Lies::kLater);
  // With the second flag, the prefixes get automatic mirrors.
  const char* const mirrors =
      kernel.one_in(2) ? "--mirror=/lies/small/,/lies/large/" : "--mirror=/mirrored/";
  return {"lying watches",
          run_lying_watches,
          {.compaction = kernel.one_in(4), .members = 3, .proxy_flag = mirrors}};
}

}  // namespace gatehouse::system_sim
