// WriteAdmission in each member of a simulated cluster.
#include "member/replica/write_admission.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <deque>
#include <functional>
#include <span>
#include <vector>

namespace gatehouse::replica {
namespace {

constexpr size_t kPutBytes = 4000;
constexpr uint64_t kRequestTimeoutMs = 7000;

struct Tally {
  uint64_t refused = 0;
  uint64_t in_time = 0;
  uint64_t late = 0;
};

struct Writer {
  size_t member = 0;
  uint64_t per_second = 0;
  uint64_t allowed_ms = 1000;
  size_t bytes = kPutBytes;
  Tally tally{};
  uint64_t credit = 0;  // in thousandths of a write
};

// Entries cross one link in order, take `delay_ms` to arrive, and are then committed in groups.
// Every member appends to the log directly, as a leader does.
class ModelCluster {
 public:
  explicit ModelCluster(uint64_t puts_per_second, size_t members = 3)
      : bytes_per_ms(puts_per_second * kPutBytes / 1000), members_(members, WriteAdmission(2)) {}

  uint64_t bytes_per_ms;
  uint64_t delay_ms = 0;
  uint64_t sync_ms = 1;
  bool stalled = false;
  std::deque<Writer> writers;

  Writer& add(const Writer& writer) { return writers.emplace_back(writer); }

  void write(Writer& writer, uint64_t count = 1) {
    for (; count > 0; --count) {
      const uint64_t id = ++last_id_;
      const WriteBacklog::Write write{id % 2, id, writer.bytes, writer.allowed_ms};
      if (members_[writer.member].admit(write, /*is_leader=*/true, members_.size(),
                                        now_ms_ * 1000)) {
        unsent_.push_back({&writer, id, now_ms_, 0});
      } else {
        ++writer.tally.refused;
      }
    }
  }

  void run(uint64_t ms) {
    for (; ms > 0; --ms) {
      ++now_ms_;
      replicate();
      if (!stalled && now_ms_ % sync_ms == 0) commit();
      for (Writer& writer : writers) {
        writer.credit += writer.per_second;
        write(writer, writer.credit / 1000);
        writer.credit %= 1000;
      }
    }
  }

  void lose_all() {
    unsent_.clear();
    sent_.clear();
  }
  uint64_t backlog_ms() const {
    uint64_t bytes = 0;
    for (const Entry& entry : unsent_) bytes += entry.writer->bytes;
    return bytes / bytes_per_ms;
  }
  size_t in_flight() const { return unsent_.size() + sent_.size(); }
  Tally total() const {
    Tally sum;
    for (const Writer& writer : writers) {
      sum.refused += writer.tally.refused;
      sum.in_time += writer.tally.in_time;
      sum.late += writer.tally.late;
    }
    return sum;
  }

 private:
  struct Entry {
    Writer* writer;
    uint64_t id;
    uint64_t proposed_ms;
    uint64_t durable_ms;
  };

  void replicate() {
    link_bytes_ += bytes_per_ms;
    while (!unsent_.empty() && link_bytes_ >= unsent_.front().writer->bytes) {
      link_bytes_ -= unsent_.front().writer->bytes;
      sent_.push_back(unsent_.front());
      sent_.back().durable_ms = now_ms_ + delay_ms + sync_ms;
      unsent_.pop_front();
    }
    if (unsent_.empty()) link_bytes_ = 0;
  }

  void commit() {
    for (; !sent_.empty() && sent_.front().durable_ms <= now_ms_; sent_.pop_front()) {
      const Entry& entry = sent_.front();
      Writer& writer = *entry.writer;
      for (WriteAdmission& member : members_) member.unapplied().on_entry(writer.bytes);
      members_[writer.member].unapplied().on_own_write(entry.id % 2, entry.id);
      const bool in_time = now_ms_ - entry.proposed_ms <= writer.allowed_ms;
      ++(in_time ? writer.tally.in_time : writer.tally.late);
    }
    for (WriteAdmission& member : members_) member.unapplied().end_batch(now_ms_ * 1000);
  }

  std::vector<WriteAdmission> members_;
  std::deque<Entry> unsent_;
  std::deque<Entry> sent_;
  uint64_t link_bytes_ = 0;
  uint64_t last_id_ = 0;
  uint64_t now_ms_ = 0;
};

// Member 0 leads, and all connections share one link. A follower's acknowledgments wait behind its
// proposals, and commit indexes behind entries, so progress comes late and in lumps.
class CongestedCluster {
 public:
  static constexpr uint64_t kBytesPerMs = 2000;

  void write(Writer& writer) {
    const Entry entry{&writer, ++last_id_, now_ms_};
    if (!members_[writer.member].admission.admit({0, entry.id, writer.bytes, writer.allowed_ms},
                                                 writer.member == 0, members_.size(),
                                                 now_ms_ * 1000)) {
      ++writer.tally.refused;
    } else if (writer.member == 0) {
      append(entry);
    } else {
      send(members_[writer.member].to_leader, writer.bytes, [this, entry] { append(entry); });
    }
  }

  void run(std::vector<Writer>& writers, uint64_t ms) {
    for (; ms > 0; --ms) {
      ++now_ms_;
      transmit();
      for (size_t i = 0; i < members_.size(); ++i) apply(i);
      for (Writer& writer : writers) {
        for (writer.credit += writer.per_second; writer.credit >= 1000; writer.credit -= 1000) {
          write(writer);
        }
      }
    }
  }

 private:
  struct Entry {
    Writer* writer;
    uint64_t id;
    uint64_t proposed_ms;
  };
  struct Message {
    size_t bytes;
    std::function<void()> arrive;
  };
  using Connection = std::deque<Message>;
  struct Member {
    WriteAdmission admission{1};
    Connection to_leader;
    Connection from_leader;
    size_t acknowledged = 0;
    size_t committed = 0;
    size_t applied = 0;
  };

  static void send(Connection& connection, size_t bytes, std::function<void()> arrive) {
    connection.push_back({bytes, std::move(arrive)});
  }

  void append(const Entry& entry) {
    log_.push_back(entry);
    for (Member& follower : std::span(members_).subspan(1)) {
      send(
          follower.from_leader, entry.writer->bytes, [this, &follower, index = log_.size(), entry] {
            WriteBacklog& forwarded = follower.admission.forwarded();
            forwarded.on_entry(entry.writer->bytes);
            if (&members_[entry.writer->member] == &follower) forwarded.on_own_write(0, entry.id);
            forwarded.end_batch(now_ms_ * 1000);
            send(follower.to_leader, 0, [this, &follower, index] { acknowledge(follower, index); });
          });
    }
  }

  void acknowledge(Member& from, size_t index) {
    from.acknowledged = index;
    if (index <= members_[0].committed) return;
    members_[0].committed = index;
    for (Member& follower : std::span(members_).subspan(1)) {
      send(follower.from_leader, 0,
           [&follower, index] { follower.committed = std::max(follower.committed, index); });
    }
  }

  void transmit() {
    constexpr size_t kSegmentBytes = 100;
    size_t left = kBytesPerMs;
    for (size_t idle = 0; left > 0 && idle < 4; ++turn_) {
      Member& follower = members_[1 + turn_ / 2 % 2];
      Connection& connection = turn_ % 2 == 0 ? follower.to_leader : follower.from_leader;
      idle = connection.empty() ? idle + 1 : 0;
      if (connection.empty()) continue;
      const size_t bytes = std::min({left, kSegmentBytes, connection.front().bytes});
      left -= bytes;
      connection.front().bytes -= bytes;
      if (connection.front().bytes > 0) continue;
      connection.front().arrive();
      connection.pop_front();
    }
  }

  void apply(size_t index) {
    Member& member = members_[index];
    const bool heartbeat = now_ms_ % 100 == 0;
    if (heartbeat) member.committed = std::max(member.committed, member.acknowledged);
    for (; member.applied < member.committed; ++member.applied) {
      const Entry& entry = log_[member.applied];
      Writer& writer = *entry.writer;
      member.admission.unapplied().on_entry(writer.bytes);
      if (writer.member != index) continue;
      member.admission.unapplied().on_own_write(0, entry.id);
      const bool in_time = now_ms_ - entry.proposed_ms <= writer.allowed_ms;
      ++(in_time ? writer.tally.in_time : writer.tally.late);
    }
    member.admission.unapplied().end_batch(now_ms_ * 1000);
  }

  std::array<Member, 3> members_;
  std::vector<Entry> log_;
  size_t turn_ = 0;
  uint64_t last_id_ = 0;
  uint64_t now_ms_ = 0;
};

TEST(WriteAdmission, AFloodThroughFollowersIsLimitedOnACongestedLink) {
  // A follower's write crosses the link three times, and the leader's twice.
  constexpr uint64_t kCapacity = CongestedCluster::kBytesPerMs * 1000 * 3 / (8 * kPutBytes);
  struct Case {
    uint64_t per_member;
    uint64_t settling_ms;
  };
  for (const Case& each : {Case{120, 1000}, Case{240, 1000}, Case{800, 4000}}) {
    std::vector<Writer> writers = {
        {0, each.per_member}, {1, each.per_member}, {2, each.per_member}, {1, 5, 3000, 100}};
    CongestedCluster cluster;
    cluster.run(writers, each.settling_ms);
    for (Writer& writer : std::span(writers).first(3)) writer.tally = {};
    cluster.run(writers, 4000);
    uint64_t in_time = 0;
    for (const Writer& writer : std::span(writers).first(3)) in_time += writer.tally.in_time;
    EXPECT_GE(in_time, 4 * kCapacity * 95 / 100) << each.per_member;
    EXPECT_EQ(writers[3].tally.refused + writers[3].tally.late, 0U) << each.per_member;
  }
}

TEST(WriteAdmission, AnOverloadedClusterWorksAtItsCapacity) {
  struct Case {
    uint64_t capacity;
    uint64_t times;
    size_t flooded;
    size_t members;
    uint64_t allowed_ms;
    uint64_t delay_ms;
  };
  for (const Case& each : std::vector<Case>{{250, 2, 1, 3, 1000, 0},
                                            {250, 3, 1, 3, 1000, 0},
                                            {250, 10, 1, 3, 1000, 0},
                                            {250, 3, 3, 3, 1000, 0},
                                            {250, 10, 3, 3, 1000, 0},
                                            {250, 10, 5, 5, 1000, 0},
                                            {250, 3, 3, 3, 1000, 50},
                                            {250, 10, 3, 3, kRequestTimeoutMs, 0},
                                            {20'000, 3, 3, 3, 500, 0}}) {
    SCOPED_TRACE(testing::Message() << each.times << " times " << each.capacity << " at "
                                    << each.flooded << ", deadline " << each.allowed_ms);
    ModelCluster cluster(each.capacity, each.members);
    cluster.delay_ms = each.delay_ms;
    for (size_t member = 0; member < each.flooded; ++member) {
      cluster.add({member, each.capacity * each.times / each.flooded, each.allowed_ms});
    }
    const uint64_t ms = 10 * each.allowed_ms;
    cluster.run(ms);
    EXPECT_GE(cluster.total().in_time, each.capacity * ms / 1000 * 95 / 100);
    EXPECT_LE(cluster.backlog_ms(), each.allowed_ms);
  }
}

TEST(WriteAdmission, ASlightOverloadIsNoticedToo) {
  ModelCluster cluster(250);
  cluster.add({.per_second = 275});
  cluster.run(60'000);
  EXPECT_GE(cluster.total().in_time, 250 * 60 * 95 / 100);
}

TEST(WriteAdmission, LargeValuesAreLimitedToo) {
  ModelCluster cluster(250);
  cluster.add({.per_second = 30, .allowed_ms = 2000, .bytes = 25 * kPutBytes});
  cluster.run(60'000);
  EXPECT_GE(cluster.total().in_time, 10 * 60 * 90 / 100);
}

TEST(WriteAdmission, AMemberThatIsFloodedLaterGetsItsShare) {
  ModelCluster cluster(250);
  cluster.add({.member = 0, .per_second = 750});
  cluster.run(5000);
  cluster.add({.member = 1, .per_second = 750});
  cluster.run(15'000);
  for (Writer& writer : cluster.writers) writer.tally = {};
  cluster.run(10'000);
  EXPECT_GE(cluster.total().in_time, 2500 * 95 / 100);
  for (const Writer& writer : cluster.writers) EXPECT_GE(writer.tally.in_time, 2500 * 30 / 100);
}

TEST(WriteAdmission, OthersPassBesideAFlood) {
  ModelCluster cluster(250);
  cluster.add({.per_second = 2500});
  cluster.run(3000);
  const std::vector<Writer*> others = {
      &cluster.add({.per_second = 10, .bytes = 100}),
      &cluster.add({.per_second = 10, .allowed_ms = 3000}),
      &cluster.add({.per_second = 10, .allowed_ms = WriteBacklog::kNeverRefused}),
      &cluster.add({.member = 1, .per_second = 10})};
  cluster.run(10'000);
  for (const Writer* other : others) {
    EXPECT_EQ(other->tally.refused + other->tally.late, 0U);
    EXPECT_GE(other->tally.in_time, 90U);
  }
}

TEST(WriteAdmission, APatientClientWithThousandsInFlightIsNotRefused) {
  for (const uint64_t capacity : {2000, 50'000}) {
    ModelCluster cluster(capacity);
    Writer& writer = cluster.add({.allowed_ms = kRequestTimeoutMs});
    for (int ms = 0; ms < 10'000; ++ms) {
      cluster.write(writer, 8000 - cluster.in_flight());
      cluster.run(1);
    }
    EXPECT_EQ(writer.tally.refused, 0U) << capacity;
  }
}

// In each of these, the pace before a burst is far below the capacity.
TEST(WriteAdmission, DistanceAndSlowDisksAreNotOverload) {
  for (const uint64_t delay_ms : {0, 100, 400}) {
    for (const uint64_t sync_ms : {1, 30, 250}) {
      ModelCluster cluster(200'000);
      cluster.delay_ms = delay_ms;
      Writer& writer = cluster.add({.per_second = 200});
      cluster.run(2000);
      cluster.sync_ms = sync_ms;
      for (int burst = 0; burst < 10; ++burst) {
        cluster.run(1030);
        cluster.write(writer, 2000);
      }
      EXPECT_EQ(writer.tally.refused, 0U) << delay_ms << " ms away, sync of " << sync_ms << " ms";
    }
  }
}

TEST(WriteAdmission, AnImpossibleDeadlineCostsOthersNothing) {
  ModelCluster cluster(200'000);
  cluster.delay_ms = 100;
  cluster.add({.per_second = 10, .allowed_ms = 20});
  Writer& writer = cluster.add({.per_second = 200});
  cluster.run(2000);
  cluster.write(writer, 2000);
  EXPECT_EQ(writer.tally.refused, 0U);
}

TEST(WriteAdmission, WritesWaitInAStall) {
  for (const uint64_t delay_ms : {0, 100}) {
    for (const uint64_t stall_ms : {100, 900, 3000, 40'000}) {
      for (const bool lost : {false, true}) {
        ModelCluster cluster(5000);
        cluster.delay_ms = delay_ms;
        cluster.add({.member = 0, .per_second = 500});
        cluster.add({.member = 1, .per_second = 5});
        cluster.run(2000);
        cluster.stalled = true;
        cluster.run(stall_ms);
        if (lost) cluster.lose_all();  // as with a leader that has crashed
        cluster.stalled = false;
        cluster.run(2000);
        EXPECT_EQ(cluster.total().refused, 0U) << delay_ms << " " << stall_ms << " " << lost;
      }
    }
  }
}

TEST(WriteAdmission, ALostBacklogRefusesForAtMostASecond) {
  ModelCluster cluster(250);
  Writer& writer = cluster.add({.per_second = 2500});
  cluster.run(3000);
  cluster.lose_all();
  writer.per_second = 100;
  cluster.run(1100);
  writer.tally = {};
  cluster.run(1000);
  EXPECT_EQ(writer.tally.refused, 0U);
}

}  // namespace
}  // namespace gatehouse::replica
