// The clients of neighbors.h: a heavy one, and one that gives up on its writes.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>

#include "proto/rpc.pb.h"
#include "tests/sim/system/clients.h"
#include "tests/sim/system/write_audit.h"

namespace gatehouse::system_sim {

// The neighbor writes and lists these keys.
inline constexpr const char* kNeighborPrefix = "/jobs/";
inline constexpr size_t kNeighborKeys = 4;

// Sends bursts of calls that exceed the first window of the proxy's queue, and checks the answers.
class Neighbor final : public Client {
 public:
  enum class Load : uint8_t { kPuts, kLists, kTransactions, kLogins };
  enum class Temper : uint8_t {
    kPatient,  // its calls have no deadline
    kRetries,  // twice, after a deadline or an error
    kCancels,  // what is left of a burst, when the next one begins
  };
  struct Habits {
    Load load;
    Temper temper;
    size_t connections;
  };

  Neighbor(World& world, HostId proxy, WriteAudit& audit, const Habits& habits);

  std::string describe() const override { return "neighbor " + sessions_.front().describe(); }
  bool recovered(uint64_t since_ms) override { return succeeded_ms_ >= since_ms; }
  bool idle() const { return pending_.empty(); }

 private:
  struct Pending {
    Session* session;
    Session::CallId call;
    int retries_left;
    uint64_t sent_ms;
    size_t epoch;
    int64_t acknowledged;  // World::acknowledged when it was sent
    std::optional<WriteAudit::Id> write;
  };

  void step() override;
  void send(Session& session, int retries_left);
  // `check`: void(const Pending&, const Response&), if the call succeeds.
  template <typename Response, typename Request, typename Check>
  void call(Pending pending, std::string_view path, const Request& request, Check check);
  void put(Pending pending);
  void list(const Pending& pending);
  void transact(Pending pending);
  void log_in(const Pending& pending);
  void check_list(const Pending& pending, const etcdserverpb::RangeResponse& list,
                  int64_t revision);

  WriteAudit& audit_;
  const Habits habits_;
  const uint64_t timeout_ms_;
  std::deque<Session> sessions_;
  std::map<uint64_t, Pending> pending_;
  uint64_t calls_ = 0;
  uint64_t succeeded_ms_ = 0;
};

// Has one write in flight at a time. It often gives up early, and then sends the next one at once.
// Its writes differ in size, kind and directory, so the queue treats them differently.
class HastyWriter final : public Client {
 public:
  HastyWriter(World& world, HostId proxy, WriteAudit& audit);

  std::string describe() const override { return "hasty writer " + session_.describe(); }
  bool recovered(uint64_t since_ms) override { return succeeded_ms_ >= since_ms; }
  bool idle() const { return !waiting_; }

 private:
  void step() override;
  void write(uint64_t timeout_ms);

  WriteAudit& audit_;
  Session session_;
  bool waiting_ = false;
  uint64_t succeeded_ms_ = 0;
};

}  // namespace gatehouse::system_sim
