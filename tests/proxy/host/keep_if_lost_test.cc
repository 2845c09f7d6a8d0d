// Simulates keep-if-lost on virtual time: a host with a service, the members, and a DNS reader.
// Either host can be cut off from the members.
#include <gtest/gtest.h>

#include <algorithm>
#include <memory>
#include <optional>
#include <random>
#include <string>
#include <vector>

#include "proxy/host/dns/kept_records.h"
#include "proxy/host/registration/local_services.h"
#include "tests/common/sim/executor.h"
#include "tests/common/sim/memory_network.h"
#include "tests/proxy/host/fake_cluster.h"
#include "tests/proxy/host/fake_commands.h"

namespace gatehouse::agent {
namespace {

class Link final : public rpc::CallTarget {
 public:
  Link(env::Executor& executor, rpc::CallTarget& members)
      : executor_(executor), members_(members), nowhere_(empty_, executor) {}

  std::unique_ptr<rpc::ClientCall> start(std::string_view path, const rpc::CallOptions& options,
                                         rpc::ClientHandler& handler) override {
    if (!cut && delay_ms != 0) return std::make_unique<SlowCall>(*this, path, options, handler);
    return (cut ? nowhere_ : members_).start(path, options, handler);
  }

  bool cut = false;
  uint64_t delay_ms = 0;  // of unary calls, as if the members were overloaded

 private:
  class SlowCall final : public rpc::ClientCall {
   public:
    SlowCall(Link& link, std::string_view path, const rpc::CallOptions& options,
             rpc::ClientHandler& handler)
        : timer_(link.executor_, [this, &link, path = std::string(path), options, &handler] {
            if (link.delay_ms > options.max_silence_ms) {
              return handler.on_finish({Status(StatusCode::kDeadlineExceeded, "too slow")});
            }
            call_ = link.members_.start(path, options, handler);
            call_->send(request_);
            call_->half_close();
          }) {
      timer_.arm(std::min(link.delay_ms, options.max_silence_ms));
    }

    void send(std::string_view message) override { request_ = message; }
    bool can_send() const override { return true; }
    void half_close() override {}
    void want_message() override {
      if (call_) call_->want_message();
    }

   private:
    std::string request_;
    std::unique_ptr<rpc::ClientCall> call_;
    env::Timer timer_;
  };

  env::Executor& executor_;
  rpc::CallTarget& members_;
  rpc::Server empty_;
  rpc::LocalTarget nowhere_;
};

class KeepIfLost : public ::testing::Test {
 protected:
  static constexpr char kService[] = "/skydns/local/cluster/web";
  static constexpr char kKey[] = "/skydns/local/cluster/web/a";
  static constexpr uint64_t kTtlMs = 15'000;
  static constexpr uint64_t kKeepMs = 120'000;
  static constexpr uint64_t kStepMs = 100;

  KeepIfLost() {
    web_.name = "web";
    web_.instance = "a";
    web_.port = 80;
    web_.keep_s = kKeepMs / 1000;
    web_.checks.front().port = 81;
    set_port(80, true);
    set_port(81, true);
    start_host();
    start_reader();
    pass(1000);
  }

  void set_port(int port, bool open) {
    const std::string address = "10.0.0.1:" + std::to_string(port);
    network_.close(address);
    if (open) network_.listen(address, sim_, [this, port](auto) { probes_ += port == 80 ? 1 : 0; });
  }
  void start_process() {
    host_.emplace(sim_, host_link_, *dialer_, commands_,
                  LocalServices::Options{
                      .prefix = "/skydns", .domain = "cluster.local", .retention_s = retention_s_},
                  metrics_, log::Logger());
    host_->set_host_address("10.0.0.1");
  }
  void start_host(const std::string& inherited = "") {
    start_process();
    host_->take_over(inherited);
    declare();
  }
  void declare() { host_->declare({web_}, drained_ ? Drains{{web_.id(), ""}} : Drains()); }
  void set_drained(bool drained) {
    drained_ = drained;
    declare();
    sim_.run_until_idle();
  }
  void start_reader() {
    reader_.emplace(sim_, kept_host_, [] {});
  }

  // Whether the reader serves the instance. Like a reload, it skips what it has missed.
  bool served() {
    if (!reader_link_.cut) {
      mirror_ = {};
      for (const auto& [key, value] : cluster_.keys()) {
        mvccpb::KeyValue pair;
        pair.set_key(key);
        pair.set_value(value);
        if (key.starts_with("/skydns/"))
          mirror_.put(keys::EntryRef::parse(pair.SerializeAsString()));
      }
    }
    reader_->merge(mirror_);
    if (uses_name_) reader_->use({kService}, /*may_wait=*/false);
    sim_.run_until_idle();
    return reader_->merge(mirror_).find(kKey) != nullptr;
  }
  // Returns for how much of the time the instance was served.
  uint64_t pass(uint64_t ms) {
    uint64_t served_ms = 0;
    for (uint64_t passed = 0; passed < ms; passed += kStepMs) {
      sim_.advance(kStepMs);
      served_ms += served() ? kStepMs : 0;
    }
    return served_ms;
  }
  // Another host at 10.0.0.2, with the same instance name.
  std::unique_ptr<LocalServices> start_clone() {
    auto clone = std::make_unique<LocalServices>(
        sim_, cluster_.target, *dialer_, commands_,
        LocalServices::Options{.prefix = "/skydns", .domain = "cluster.local"}, metrics_,
        log::Logger());
    clone->set_host_address("10.0.0.2");
    Declaration same = web_;
    same.checks.front().kind = CheckOptions::Kind::kNone;
    clone->declare({same});
    return clone;
  }
  bool registered() { return cluster_.keys().contains(kKey); }
  void expire() {
    host_link_.cut = true;
    ASSERT_EQ(pass(kTtlMs + 1000), kTtlMs + 1000);
    ASSERT_FALSE(registered());
  }
  void see_expiry_and_lose_members() {
    reader_link_.cut = true;
    expire();
    mirror_ = {};
    ASSERT_TRUE(served());
  }
  // The reader sees only the result of `change`, of the host's disappearance, and of the expiry.
  void expect_late_reader_to_drop(const std::function<void()>& change) {
    reader_link_.cut = true;
    change();
    sim_.run_until_idle();
    host_.reset();
    pass(2 * kTtlMs);
    reader_link_.cut = false;
    EXPECT_EQ(pass(10'000), 0U);
    start_reader();
    EXPECT_EQ(pass(10'000), 0U);
  }

  env::SimExecutor sim_;
  testing::FakeCommands commands_{sim_};
  net::MemoryNetwork network_{1};
  std::unique_ptr<net::Dialer> dialer_ = network_.dialer("here", sim_, 3'600'000);
  testing::FakeCluster cluster_{sim_};
  Link host_link_{sim_, cluster_.target};
  Link reader_link_{sim_, cluster_.target};
  metrics::Registry registry_;
  const Metrics metrics_{registry_};
  sources::KeptContext kept_host_{sim_,      reader_link_, *dialer_,
                                  "/skydns", registry_,    log::Logger()};
  Declaration web_;
  bool drained_ = false;
  int64_t retention_s_ = 0;  // of the next process
  bool uses_name_ = true;
  int probes_ = 0;
  keys::Tree mirror_;
  std::optional<LocalServices> host_;
  std::optional<dns::KeptRecords> reader_;
};

TEST_F(KeepIfLost, AnInstanceOutlastsItsLeaseWithoutAGap) {
  expire();
  EXPECT_EQ(pass(60'000), 60'000U);
  EXPECT_NE(registry_.serialize().find("gatehouse_proxy_kept_instances 1\n"), std::string::npos);
  host_link_.cut = false;
  EXPECT_EQ(pass(2 * kKeepMs), 2 * kKeepMs);
  EXPECT_NE(registry_.serialize().find("gatehouse_proxy_kept_instances 0\n"), std::string::npos);
}

TEST_F(KeepIfLost, AMarkerThatIsReadJustInTimeLeavesTimeForTheProbe) {
  network_.set_link("here", "10.0.0.1:80", {.delay_ms = 450});
  see_expiry_and_lose_members();
  EXPECT_EQ(pass(3500), 3500U);
  reader_link_.cut = false;
  EXPECT_EQ(pass(20'000), 20'000U);
}

TEST_F(KeepIfLost, AnUnansweredProbeEndsTheHold) {
  network_.partition("here", "10.0.0.1:80");
  see_expiry_and_lose_members();
  reader_link_.cut = false;
  EXPECT_LE(pass(60'000), sources::KeptInstances::kReadMs + sources::PortProbes::kTimeoutMs);
}

TEST_F(KeepIfLost, OverloadedMembersLeaveNoGap) {
  reader_link_.delay_ms = 20'000;
  expire();
  EXPECT_EQ(pass(60'000), 60'000U);
}

TEST_F(KeepIfLost, AFailedReadBeforeASlowOneLeavesNoGap) {
  see_expiry_and_lose_members();
  reader_link_.delay_ms = 20'000;
  reader_link_.cut = false;
  EXPECT_EQ(pass(60'000), 60'000U);
}

TEST_F(KeepIfLost, ADeadHostLeavesInTimeWhileTheMembersAreOverloaded) {
  reader_link_.delay_ms = 20'000;
  host_.reset();
  network_.partition("here", "10.0.0.1:80");
  EXPECT_LE(pass(60'000), 20'000U);
}

TEST_F(KeepIfLost, ADrainAppliesWhenOverloadedMembersAnswer) {
  reader_link_.delay_ms = 8000;
  set_drained(true);
  EXPECT_LE(pass(60'000), 8000U);
}

TEST_F(KeepIfLost, ADrainAppliesIfTheMembersNeverAnswer) {
  reader_link_.delay_ms = UINT64_MAX;
  set_drained(true);
  EXPECT_LE(pass(kKeepMs), sources::KeptInstances::kMaxHoldMs);
}

TEST_F(KeepIfLost, WithoutTheFieldNothingIsKept) {
  web_.keep_s = 0;
  declare();
  pass(1000);
  EXPECT_EQ(cluster_.keys().size(), 1U);
  host_link_.cut = true;
  EXPECT_LE(pass(60'000), kTtlMs);
}

TEST_F(KeepIfLost, TheDeclaredTimeEndsItAlsoWhileElectionsRestartTheLeases) {
  expire();
  uint64_t served_ms = 0;
  for (int election = 0; election < 10; ++election) {
    cluster_.set_away(false);
    served_ms += pass(kKeepMs / 4);
  }
  EXPECT_LE(served_ms, kKeepMs);
  EXPECT_GE(served_ms, kKeepMs - kTtlMs);
}

TEST_F(KeepIfLost, ADeadHostLeavesAndItsReusedAddressDoesNotBringItBack) {
  host_.reset();
  set_port(80, false);
  EXPECT_LE(pass(25'000), kTtlMs);
  set_port(80, true);
  EXPECT_EQ(pass(kKeepMs), 0U);
}

TEST_F(KeepIfLost, AHungHostLeavesAlthoughItsKernelAccepts) {
  std::vector<std::unique_ptr<env::ByteStream>> backlog;
  set_port(80, false);
  network_.listen("10.0.0.1:80", sim_, [&](auto stream) { backlog.push_back(std::move(stream)); });
  host_.reset();
  EXPECT_LE(pass(kKeepMs), kTtlMs + sources::PortProbes::kTimeoutMs + 1000);
  EXPECT_EQ(std::ssize(backlog), sources::KeptInstances::kMaxFailures);
}

TEST_F(KeepIfLost, AServerThatGreetsAndKeepsTheConnectionResponds) {
  std::vector<std::unique_ptr<env::ByteStream>> connections;
  set_port(80, false);
  network_.listen("10.0.0.1:80", sim_, [&](auto stream) {
    connections.emplace_back(std::move(stream))->write("220 ready\r\n");
  });
  expire();
  EXPECT_EQ(pass(60'000), 60'000U);
}

TEST_F(KeepIfLost, OneFailedProbeOnlyHidesIt) {
  expire();
  set_port(80, false);
  for (uint64_t ms = 0; pass(kStepMs) != 0; ms += kStepMs) ASSERT_LT(ms, 6000U);
  set_port(80, true);
  EXPECT_GE(pass(10'000), 8000U);
}

TEST_F(KeepIfLost, ADrainThatIsSeenLateHolds) {
  expect_late_reader_to_drop([this] { set_drained(true); });
}

TEST_F(KeepIfLost, AFailedCheckThatIsSeenLateHolds) {
  expect_late_reader_to_drop([this] {
    set_port(81, false);
    sim_.advance(7000);
  });
}

TEST_F(KeepIfLost, AFailedCheckAfterACrashHolds) {
  expect_late_reader_to_drop([this] {
    set_port(81, false);
    start_host();
    sim_.advance(7000);
  });
}

TEST_F(KeepIfLost, AFailedCheckAfterACrashHoldsWithAnotherDeclaration) {
  expect_late_reader_to_drop([this] {
    set_port(81, false);
    web_.tags = {"new"};
    web_.keep_s = 0;
    start_host();
    sim_.advance(7000);
  });
}

TEST_F(KeepIfLost, ARenamedInstanceLeavesNothingUnderItsFormerName) {
  expect_late_reader_to_drop([this] {
    web_.instance = "b";
    start_host();
  });
}

TEST_F(KeepIfLost, ADrainHoldsAfterARenameThatAlsoRemovedTheField) {
  expect_late_reader_to_drop([this] {
    web_.instance = "b";
    web_.keep_s = 0;
    start_host();
    sim_.advance(2 * kTtlMs);
    set_drained(true);
  });
}

TEST_F(KeepIfLost, ADrainHoldsAfterARestoreOfTheMarkerOfAFormerName) {
  const std::string marker = "/skydns-status/local/cluster/web/a#keep";
  const std::string value = cluster_.keys().at(marker);
  web_.instance = "b";
  start_host();
  pass(2 * kTtlMs);
  cluster_.grant(1, 3600);
  cluster_.put(marker, value, /*lease=*/1);
  host_->on_reconnected();
  expect_late_reader_to_drop([this] { set_drained(true); });
}

TEST_F(KeepIfLost, AMarkerThatWasDeletedWithItsRecordReturnsWithIt) {
  const auto before = cluster_.keys();
  for (const auto& [key, value] : before) cluster_.lose(key);
  pass(2 * kTtlMs + 5000);
  EXPECT_EQ(cluster_.keys(), before);
}

TEST_F(KeepIfLost, ADrainedHolderKeepsItsNameAndStaysListed) {
  const auto clone = start_clone();
  pass(1000);
  set_drained(true);
  pass(4 * kTtlMs);
  EXPECT_FALSE(registered());
  set_drained(false);
  pass(5000);
  EXPECT_NE(cluster_.keys()[kKey].find("10.0.0.1"), std::string::npos);
}

TEST_F(KeepIfLost, ARemovalFromTheFilesDuringACrashHolds) {
  expect_late_reader_to_drop([this] {
    start_process();
    web_.instance = "b";  // the host has another name now
    host_->set_removed({web_});
    host_->declare({}, {});
  });
}

TEST_F(KeepIfLost, ARemovalDuringACrashHoldsIfTheMembersAnswerLate) {
  retention_s_ = 3600;
  start_host();
  pass(1000);
  expect_late_reader_to_drop([this] {
    host_link_.cut = true;
    web_.name = "db";
    start_host();
    sim_.advance(2500);
    host_link_.cut = false;
    sim_.advance(2000);
  });
}

TEST_F(KeepIfLost, AFormerHostRecordDoesNotEndAServiceThatIsStillDeclared) {
  retention_s_ = 3600;
  start_host();
  pass(1000);
  set_port(81, false);  // so that the new process has no verdict yet
  start_host();
  pass(500);
  host_.reset();
  EXPECT_EQ(pass(2 * kTtlMs), 2 * kTtlMs);
  EXPECT_FALSE(registered());
}

TEST_F(KeepIfLost, AFormerHostRecordDoesNotEndTheInstanceThatHasTakenTheName) {
  const std::string marker = "/skydns-status/local/cluster/web/a#keep";
  retention_s_ = 3600;
  start_host();
  pass(1000);
  host_.reset();
  set_port(80, false);
  const auto clone = start_clone();
  pass(5 * kTtlMs);
  ASSERT_NE(cluster_.keys()[marker].find("10.0.0.2"), std::string::npos);
  web_.name = "db";
  start_host();
  pass(1000);
  EXPECT_TRUE(cluster_.keys().contains(marker));
}

TEST_F(KeepIfLost, AServiceThatNothingListsStaysNoLongerThanItsTime) {
  start_process();
  host_->declare({}, {});
  pass(kTtlMs + kKeepMs);
  EXPECT_EQ(pass(10'000), 0U);
  EXPECT_TRUE(cluster_.keys().empty());
}

TEST_F(KeepIfLost, TheSearchLeavesAnInstanceAtAnotherPort) {
  web_.instance = "b";
  web_.port = 82;
  start_host();
  EXPECT_EQ(pass(2 * kTtlMs), 2 * kTtlMs);
  EXPECT_FALSE(registered());
}

TEST_F(KeepIfLost, AStopBeforeTheFirstVerdictHolds) {
  expect_late_reader_to_drop([this] {
    set_port(81, false);
    start_host();
    sim_.advance(100);
    host_->withdraw([] {});
  });
}

TEST_F(KeepIfLost, ADrainHoldsAfterARestoreOfItsMarker) {
  const std::string marker = "/skydns-status/local/cluster/web/a#keep";
  const std::string value = cluster_.keys().at(marker);
  set_drained(true);
  pass(60'000);
  cluster_.grant(1, 3600);
  cluster_.put(marker, value, /*lease=*/1);
  expect_late_reader_to_drop([this] { host_->on_reconnected(); });
}

TEST_F(KeepIfLost, ADrainHoldsIfTheReaderIsCutOffRightAfterSeeingIt) {
  set_drained(true);
  mirror_ = {};
  reader_link_.cut = true;
  EXPECT_LE(pass(60'000), uint64_t{web_.ttl_s} * 1000);
}

TEST_F(KeepIfLost, ACloneDoesNotTakeTheNameOfAKeptInstance) {
  expire();
  const auto clone = start_clone();
  EXPECT_EQ(pass(60'000), 60'000U);
  EXPECT_FALSE(registered());
  EXPECT_TRUE(cluster_.keys().contains(std::string(kKey) + "-10-0-0-2"));
}

TEST_F(KeepIfLost, AReplacementTakesTheNameOfADeadHost) {
  host_.reset();
  network_.partition("here", "10.0.0.1:80");
  const auto replacement = start_clone();
  pass(kTtlMs + 25'000);
  EXPECT_EQ(cluster_.keys().size(), 2U);
  for (const auto& [key, value] : cluster_.keys()) {
    EXPECT_NE(value.find("10.0.0.2"), value.npos) << key;
  }
  EXPECT_TRUE(registered());
}

TEST_F(KeepIfLost, ACloneTakesTheNameWhenTheDeclaredTimeHasPassed) {
  expire();
  const auto clone = start_clone();
  pass(kKeepMs + kTtlMs);
  EXPECT_TRUE(registered());
}

TEST_F(KeepIfLost, AnOrderlyStopHolds) {
  expect_late_reader_to_drop([this] { host_->withdraw([] {}); });
}

TEST_F(KeepIfLost, ADrainAfterAnUpgradeHolds) {
  expect_late_reader_to_drop([this] {
    start_host(host_->hand_over());
    set_drained(true);
  });
}

TEST_F(KeepIfLost, ADrainOfAKeptInstanceAppliesWhenItReachesTheCluster) {
  expire();
  set_drained(true);
  host_link_.cut = false;
  EXPECT_LE(pass(30'000), LeasedRecords::kRetryMs + sources::KeptInstances::kReadMs);
}

TEST_F(KeepIfLost, ARestartedReaderFindsItButDoesNotExtendItsTime) {
  expire();
  pass(kKeepMs / 2);
  start_reader();
  EXPECT_EQ(pass(10'000), 10'000U);
  EXPECT_LE(pass(kKeepMs), kKeepMs / 2 - 10'000);
}

TEST_F(KeepIfLost, TheFirstAnswerOfAnOldReaderHasIt) {
  uses_name_ = false;
  start_reader();
  pass(2 * kKeepMs);
  host_link_.cut = true;
  pass(2 * kTtlMs);
  ASSERT_FALSE(served());
  ASSERT_TRUE(reader_->use({kService}, /*may_wait=*/true));
  std::optional<bool> answer;
  reader_->wait([&] { answer = reader_->merge(mirror_).find(kKey) != nullptr; });
  sim_.advance(kStepMs);
  EXPECT_EQ(answer, true);
  EXPECT_FALSE(reader_->use({kService}, /*may_wait=*/true));
}

TEST_F(KeepIfLost, AThousandKeptInstancesCostLittleAndADrainStillAppliesInTime) {
  constexpr size_t kInstances = 1000;
  const std::string value = cluster_.keys().at(kKey);
  cluster_.grant(1, 3600);
  for (size_t i = 1; i < kInstances; ++i) {
    cluster_.put("/skydns-status/local/cluster/web/" + std::to_string(i) + "#keep", value, 1);
  }
  expire();
  start_reader();
  pass(5000);
  ASSERT_EQ(reader_->merge(mirror_).size(), kInstances);
  cluster_.response_bytes = 0;
  const int reads = cluster_.reads;
  sim_.advance(20'000);
  EXPECT_LT(cluster_.response_bytes, 1000U);
  EXPECT_LE(cluster_.reads - reads, 5 * 16);

  cluster_.lose("/skydns-status/local/cluster/web/a#keep");
  EXPECT_LT(pass(6000), uint64_t{web_.ttl_s} * 1000);
  EXPECT_EQ(reader_->merge(mirror_).size(), kInstances - 1);
}

TEST_F(KeepIfLost, AnUnusedNameCostsNothing) {
  uses_name_ = false;
  start_reader();
  host_.reset();
  const int calls = cluster_.calls;
  EXPECT_LE(pass(60'000), kTtlMs);
  EXPECT_EQ(cluster_.calls, calls);
  EXPECT_EQ(probes_, 0);
}

TEST_F(KeepIfLost, RandomIncidents) {
  const int seed = ::testing::UnitTest::GetInstance()->random_seed();
  SCOPED_TRACE("seed " + std::to_string(seed));
  std::mt19937 random(seed);
  bool check_passes = true;
  for (int i = 0; i < 300; ++i) {
    switch (random() % 8) {
      case 0:
        host_link_.cut = !host_link_.cut;
        break;
      case 1:
        reader_link_.cut = !reader_link_.cut;
        break;
      case 2:
        set_drained(!drained_);
        break;
      case 3:
        set_port(81, check_passes = !check_passes);
        break;
      case 4:
        start_host();
        break;
      case 5:
        start_host(host_->hand_over());
        break;
      case 6:
        web_.tags = {std::to_string(i)};
        web_.keep_s = random() % 3 * 60;
        start_host();
        break;
      default:
        start_reader();
    }
    const uint64_t ms = random() % 40'000;
    pass(ms);
    // The record of a crashed process with another declaration has to expire.
    if (ms < kTtlMs + 5000 || host_link_.cut || reader_link_.cut) continue;
    ASSERT_EQ(served(), check_passes && !drained_) << "step " << i;
  }
}

}  // namespace
}  // namespace gatehouse::agent
