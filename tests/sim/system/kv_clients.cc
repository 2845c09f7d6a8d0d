#include <algorithm>
#include <string>

#include "etcd/key_value.h"
#include "proto/rpc.pb.h"
#include "tests/sim/system/clients.h"

namespace gatehouse::system_sim {
namespace {

constexpr uint64_t kCallTimeoutMs = 3000;

// A key, or with fewer than three parts a prefix.
std::string random_key(Kernel& kernel, uint64_t parts) {
  std::string key = kAreas[kernel.between(0, 1)];
  if (parts > 1) key += kAccess[kernel.between(0, 1)];
  if (parts > 2) key += std::to_string(kernel.between(0, 1));
  return key;
}

// What was known when a request was sent.
struct Sent {
  explicit Sent(const World& world)
      : ms(world.kernel.now_ms()), epoch(world.ledger.epoch()), acknowledged(world.acknowledged) {}

  uint64_t ms;
  size_t epoch;
  int64_t acknowledged;
};

class Writer final : public Client {
 public:
  Writer(Session& session, uint64_t interval_ms)
      : Client(session.world(), interval_ms), session_(session) {}

  std::string describe() const override { return "writer " + session_.describe(); }
  bool recovered(uint64_t since_ms) override { return succeeded_ms_ >= since_ms; }

 private:
  void step() override {
    // Checked before a new attempt, so that the writer's own interval does not count as a pause.
    if (world_.overdue(waiting_since_ms_, world_.bounds.write_ms + now_ms() - attempted_ms_)) {
      fail_progress("no write succeeded for " + std::to_string(world_.bounds.write_ms) + " ms");
    }
    attempted_ms_ = now_ms();
    waiting_since_ms_ = std::min(waiting_since_ms_, now_ms());
    const std::string key = random_key(kernel_, 3);
    kernel_.one_in(6) ? remove(key) : put(key);
  }

  void put(const std::string& key) {
    etcdserverpb::PutRequest request;
    request.set_key(key);
    request.set_value(std::to_string(kernel_.entropy().next()));
    world_.written.emplace(key, request.value());
    session_.call<etcdserverpb::PutResponse>(
        "/etcdserverpb.KV/Put", request, kCallTimeoutMs,
        [this, key, value = request.value(), sent = Sent(world_)](const Status& status,
                                                                  const auto& response) {
          if (status.ok()) on_written(sent, key, value, response.header().revision());
        });
  }

  void remove(const std::string& key) {
    etcdserverpb::DeleteRangeRequest request;
    request.set_key(key);
    session_.call<etcdserverpb::DeleteRangeResponse>(
        "/etcdserverpb.KV/DeleteRange", request, kCallTimeoutMs,
        [this, key, sent = Sent(world_)](const Status& status, const auto& response) {
          if (status.ok()) waiting_since_ms_ = kNever;
          if (response.deleted() > 0) on_written(sent, key, "", response.header().revision());
        });
  }

  void on_written(const Sent& sent, const std::string& key, const std::string& value,
                  int64_t revision) {
    kernel_.note(key, session_.server(), static_cast<uint64_t>(revision), sent.ms);
    if (sent.epoch != world_.ledger.epoch()) return;  // the restore may have discarded it
    ++world_.counts.answers;
    waiting_since_ms_ = kNever;
    succeeded_ms_ = std::max(succeeded_ms_, sent.ms);
    world_.acknowledged = std::max(world_.acknowledged, revision);

    if (revision <= sent.acknowledged) fail_safety("a write was ordered before an earlier answer");
    bool found = false;
    for (const Change& change : world_.history().changes) {
      etcd::KeyValue pair;
      if (change.revision <= sent.acknowledged || change.key != key) continue;
      if (!etcd::parse_key_value(change.record, pair) || pair.value != value) continue;
      if (change.revision != revision && !value.empty()) fail_safety("a put was applied twice");
      found = found || change.revision == revision;
    }
    if (!found) fail_safety("acknowledged revision " + std::to_string(revision) + " is not stored");
  }

  Session& session_;
  uint64_t attempted_ms_ = 0;
  uint64_t waiting_since_ms_ = kNever;  // the first attempt after the last success
  uint64_t succeeded_ms_ = 0;
};

class Reader final : public Client {
 public:
  Reader(Session& session, uint64_t interval_ms)
      : Client(session.world(), interval_ms), session_(session) {}

  std::string describe() const override { return "reader " + session_.describe(); }
  bool recovered(uint64_t since_ms) override {
    return !session_.may_read("/") || succeeded_ms_ >= since_ms;
  }

 private:
  static constexpr int kConcurrentReads = 24;  // so that they share calls

  void step() override {
    if (session_.may_read("/") && world_.overdue(waiting_since_ms_, world_.bounds.read_ms)) {
      fail_progress("no linearizable read succeeded for " + std::to_string(world_.bounds.read_ms) +
                    " ms");
    }
    serializable_ = !serializable_;
    if (!serializable_) waiting_since_ms_ = std::min(waiting_since_ms_, now_ms());
    const int reads = !serializable_ && kernel_.one_in(8) ? kConcurrentReads : 1;
    for (int i = 0; i < reads; ++i) read(random_key(kernel_, kernel_.between(1, 3)));
  }

  void read(const std::string& prefix) {
    etcdserverpb::RangeRequest request;
    request.set_key(prefix);
    if (prefix.ends_with('/')) request.set_range_end(prefix_end(prefix));
    request.set_serializable(serializable_);
    session_.call<etcdserverpb::RangeResponse>(
        "/etcdserverpb.KV/Range", request, kCallTimeoutMs,
        [this, prefix, serializable = serializable_, sent = Sent(world_)](const Status& status,
                                                                          const auto& response) {
          if (status.ok()) on_answer(sent, prefix, serializable, response);
        });
  }

  void on_answer(const Sent& sent, const std::string& prefix, bool serializable,
                 const etcdserverpb::RangeResponse& response) {
    const int64_t revision = response.header().revision();
    const std::string what = (serializable ? "serializable read of " : "linearizable read of ") +
                             prefix + " at revision " + std::to_string(revision);
    kernel_.note(what, session_.server(), sent.ms);
    ++world_.counts.answers;
    std::string records;
    for (const auto& pair : response.kvs()) pair.AppendToString(&records);

    // Until a proxy reaches the restored cluster, it cannot know that its mirror is obsolete.
    const size_t oldest = serializable && !world_.promised_since(sent.ms) ? 0 : sent.epoch;
    const Epoch& history = world_.history();
    size_t epoch = world_.ledger.epoch();
    while (revision > world_.ledger.at(epoch).revision() ||
           world_.ledger.at(epoch).range(prefix, revision) != records) {
      if (epoch-- == oldest) return fail_safety(what + " is not in the cluster's history");
    }
    if (epoch != world_.ledger.epoch() || epoch != sent.epoch) return;

    const bool forbidden = sent.ms > world_.auth_enabled_ms && !session_.may_read(prefix);
    if (serializable) {
      const Change* missed = history.next(prefix, revision);
      if (missed != nullptr &&
          world_.overdue(missed->seen_ms, world_.bounds.read_ms + now_ms() - sent.ms)) {
        fail_progress(what + " is too old");
      }
      // A member that is cut off may not know of AuthEnable, but then it has no later data either.
      for (const auto& pair : response.kvs()) {
        if (forbidden &&
            history.next(pair.key(), pair.mod_revision() - 1)->seen_ms > world_.auth_enabled_ms) {
          fail_safety(what + " was not permitted");
        }
      }
      return;
    }
    if (forbidden) fail_safety(what + " was not permitted");
    if (revision < sent.acknowledged) {
      fail_safety(what + " missed acknowledged revision " + std::to_string(sent.acknowledged));
    }
    world_.acknowledged = std::max(world_.acknowledged, revision);
    waiting_since_ms_ = kNever;
    succeeded_ms_ = std::max(succeeded_ms_, sent.ms);
  }

  Session& session_;
  bool serializable_ = false;
  uint64_t waiting_since_ms_ = kNever;
  uint64_t succeeded_ms_ = 0;
};

}  // namespace

std::unique_ptr<Client> make_writer(Session& session, uint64_t interval_ms) {
  return std::make_unique<Writer>(session, interval_ms);
}

std::unique_ptr<Client> make_reader(Session& session, uint64_t interval_ms) {
  return std::make_unique<Reader>(session, interval_ms);
}

}  // namespace gatehouse::system_sim
