#include "proxy/quota/brake.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "proxy/quota/refusals.h"
#include "proxy/upstream/space_probe.h"

namespace gatehouse::quota {
namespace {

constexpr int64_t kMiB = int64_t{1} << 20;
constexpr int64_t kQuota = 1000 * kMiB;

TEST(QuotaReserve, IsFivePercentWithinBounds) {
  EXPECT_EQ(reserve_of(kQuota), 50 * kMiB);
  EXPECT_EQ(reserve_of(128 * kMiB), 16 * kMiB);
  EXPECT_EQ(reserve_of(32 * kMiB), 8 * kMiB);
}

TEST(QuotaDatabases, FreePagesCountUnlessTheFileGrewBesideThem) {
  struct Step {
    int64_t file;
    int64_t in_use;
    uint64_t after_ms = 1000;
  };
  struct Case {
    const char* name;
    std::vector<Step> steps;
    int64_t used;
  };
  const std::vector<Case> cases = {
      {"a new proxy trusts them", {{970, 100}}, 100},
      {"a compaction", {{900, 900}, {970, 970}, {970, 100}}, 100},
      {"pages that the last commit has left over", {{900, 900}, {970, 950}}, 970},
      {"growth just before a compaction", {{960, 960}, {970, 100}}, 100},
      {"values that do not fit", {{950, 100}, {960, 110}}, 960},
      {"a compaction after those", {{950, 100}, {960, 110}, {960, 80}}, 930},
      {"smaller values use them after all", {{950, 100}, {960, 110}, {960, 900}, {960, 80}}, 140},
      {"a defragmentation", {{950, 100}, {960, 110}, {110, 110}}, 110},
      {"growth long ago", {{950, 100}, {960, 110, 60'000}}, 110},
  };
  for (const Case& each : cases) {
    Databases databases;
    uint64_t now_ms = 0;
    for (const Step& step : each.steps) {
      databases.on_report({1, step.file * kMiB, step.in_use * kMiB, kQuota},
                          now_ms += step.after_ms);
    }
    EXPECT_EQ(databases.least_room(now_ms).value_or(Room()).bytes, kQuota - each.used * kMiB)
        << each.name;
  }
}

TEST(QuotaDatabases, TheFullestMemberCountsUntilItFallsSilent) {
  Databases databases;
  databases.on_report({1, 990 * kMiB, 990 * kMiB, kQuota}, 0);
  databases.on_report({2, 990 * kMiB, 990 * kMiB, 2 * kQuota}, 5000);
  databases.on_report({3, 990 * kMiB, 990 * kMiB, -1}, 5000);
  EXPECT_EQ(databases.least_room(5000).value_or(Room()).bytes, 10 * kMiB);
  EXPECT_EQ(databases.least_room(11'000).value_or(Room()).bytes, 1010 * kMiB);
  EXPECT_FALSE(databases.least_room(16'000));
}

TEST(QuotaDatabases, AMemberThatIsCutOffDoesNotCount) {
  Databases databases;
  databases.on_report({1, 990 * kMiB, 990 * kMiB, kQuota}, 0);
  databases.on_report({1, 990 * kMiB, 990 * kMiB, kQuota, /*cut_off=*/true}, 1000);
  databases.on_report({2, 10 * kMiB, 10 * kMiB, kQuota}, 1000);
  EXPECT_EQ(databases.least_room(1000).value_or(Room()).bytes, 990 * kMiB);
}

TEST(QuotaDatabases, AQuotaThatLeadsToRefusalsIsSoonLookedUpAgain) {
  Databases databases;
  const auto looks_up = [&databases](int64_t used, uint64_t now_ms) {
    databases.on_report({1, used * kMiB, used * kMiB, 0}, now_ms);
    return databases.begin_quota_lookup(1, now_ms);
  };
  EXPECT_TRUE(looks_up(100, 0));
  EXPECT_FALSE(databases.least_room(0));
  EXPECT_FALSE(looks_up(100, 1000));
  EXPECT_TRUE(looks_up(100, 10'000));
  databases.on_quota(1, kQuota);
  EXPECT_FALSE(looks_up(100, 60'000));
  EXPECT_TRUE(looks_up(990, 61'000));
  EXPECT_TRUE(looks_up(1500, 71'000));
  EXPECT_FALSE(databases.least_room(71'000)) << "the quota has been raised";
}

TEST(QuotaInMetrics, IsReadInAnyNotation) {
  const auto read = [](const std::string& value) {
    return upstream::quota_in_metrics(
        "# TYPE etcd_server_quota_backend_bytes gauge\netcd_server_quota_backend_bytes " + value);
  };
  EXPECT_EQ(read("6.7108864e+07\n"), 64 * kMiB);
  EXPECT_EQ(read("67108864"), 64 * kMiB);
  EXPECT_EQ(read("-1\n"), -1);
  for (const char* value : {"", "0", "NaN", "inf", "1e300", "x"})
    EXPECT_FALSE(read(value)) << value;
  EXPECT_FALSE(upstream::quota_in_metrics("<html>"));
}

class QuotaBrake : public ::testing::Test {
 protected:
  void report(int64_t used_mib) {
    brake_.on_report({1, used_mib * kMiB, used_mib * kMiB, kQuota}, now_ms_);
  }
  Brake::Decision write(const std::string& key, uint64_t bytes,
                        const std::string& connection = "a") {
    key_ = key;
    const Brake::Decision decision = brake_.offer({bytes, key_}, connection, now_ms_);
    if (!decision.refused) brake_.on_ended(bytes, /*stored=*/true);
    return decision;
  }

  Brake brake_;
  std::string key_;
  uint64_t now_ms_ = 600'000;
};

TEST_F(QuotaBrake, RefusesOnlyHeavyWritersAndOnlyWithinTheReserve) {
  EXPECT_FALSE(write("/jobs/a", kMiB).refused) << "without a report";
  report(940);
  EXPECT_FALSE(write("/jobs/a", kMiB).refused);
  report(960);
  EXPECT_TRUE(write("/jobs/b", 100).refused);
  EXPECT_FALSE(write("/jobs/other/b", 100).refused);
  EXPECT_FALSE(write("", 64).refused);
  EXPECT_FALSE(write("/team/a", kMiB / 2).refused) << "30 of 40 MiB in an hour";
  report(980);
  EXPECT_TRUE(write("/team/a", 100).refused);
  now_ms_ += 120'000;
  report(980);
  EXPECT_FALSE(write("/jobs/b", 100).refused);
}

TEST_F(QuotaBrake, WritesCountUntilAReportCanIncludeThem) {
  report(900);
  int passed = 0;
  while (!brake_.offer({kMiB, "/jobs/a"}, "a", now_ms_).refused) ++passed;
  EXPECT_EQ(passed, 51);
  report(900);
  EXPECT_TRUE(write("/jobs/a", 100).refused);
  brake_.on_ended(51 * kMiB, /*stored=*/true);
  report(930);
  EXPECT_TRUE(write("/jobs/a", 100).refused) << "the rest is not committed yet";
  now_ms_ += 1000;
  report(930);
  EXPECT_FALSE(write("/jobs/a", 100).refused) << "a compaction has hidden them";
}

TEST_F(QuotaBrake, WritesThatStoreNothingDoNotAddUp) {
  report(900);
  for (int i = 0; i < 200; ++i) {
    ASSERT_FALSE(brake_.offer({kMiB, "/jobs/a"}, "a", now_ms_).refused);
    brake_.on_ended(kMiB, /*stored=*/false);
  }
}

TEST_F(QuotaBrake, OnlyValuesThatEndangerTheQuotaAreKeptFromAFragmentedFile) {
  const auto grow_to = [this](int64_t file_mib) {
    brake_.on_report({1, file_mib * kMiB, 250 * kMiB, kQuota}, now_ms_ += 1000);
  };
  grow_to(958);
  grow_to(960);
  EXPECT_TRUE(write("/secrets/a", kMiB).refused);
  for (int i = 0; i < 200; ++i) ASSERT_FALSE(write("/configmaps/a", 16'000).refused);
  grow_to(999);
  EXPECT_TRUE(write("/configmaps/a", 20'000).refused) << "these did not fit either";
}

TEST_F(QuotaBrake, AsksMoreOftenAsTheFileFills) {
  const auto asks = [this](int64_t used_mib) {
    int count = 0;
    for (int i = 0; i < 100; ++i) {
      report(used_mib + 1);
      report(used_mib);
      count += write("/jobs/a", kMiB).ask ? 1 : 0;
    }
    return count;
  };
  EXPECT_EQ(asks(360), 10);
  EXPECT_EQ(asks(936), 100);
  EXPECT_EQ(asks(960), 0);
  now_ms_ += Brake::kAskWhileRefusingMs;
  EXPECT_EQ(asks(960), 1);
}

TEST_F(QuotaBrake, WithoutReportsALightWriterSeldomAsks) {
  int count = 0;
  for (int second = 0; second < 3600; ++second, now_ms_ += 1000)
    count += write("/team/a", 100).ask ? 1 : 0;
  EXPECT_EQ(count, 5);
}

TEST_F(QuotaBrake, CountlessNamesAreNoWayAroundIt) {
  struct Case {
    std::string before_name;
    std::string after_name;
    bool new_connections;
    std::string directory;
    std::string light_key;
  };
  const std::vector<Case> cases = {
      {"/jobs/", "/state", false, "/jobs/", "/jobs/light/a"},
      {"/jobs/", "/state", true, "/jobs/", "/team/a"},
      {"/", "/state", false, "(many directories)", "/team/a"},
      {"", "", false, "(many keys without a directory)", "compact_rev_key"},
      {"", "", true, "(many keys without a directory)", "/team/a"},
  };
  for (const Case& each : cases) {
    SCOPED_TRACE(each.directory + " " + each.light_key);
    brake_ = Brake();
    Brake::Decision last;
    for (int i = 0; i < 60'000; ++i, now_ms_ += 20) {
      const std::string name = {'n', static_cast<char>('a' + i % 26),
                                static_cast<char>('a' + i / 26 % 26),
                                static_cast<char>('a' + i / 676 % 26)};
      report(i < 1000 ? 900 : 960);
      last =
          write(each.before_name + name + each.after_name, 1000, each.new_connections ? name : "a");
      ASSERT_EQ(last.refused, i >= 1000) << i;
    }
    EXPECT_EQ(last.writer.directory, each.directory);
    EXPECT_FALSE(write(each.light_key, 100, "light").refused);
  }
}

TEST_F(QuotaBrake, ALeakOfLeasesDoesNotStopOtherGrants) {
  report(960);
  for (int i = 0; i < 20'000; ++i) write("", 64);
  EXPECT_TRUE(write("", 64).refused);
  EXPECT_FALSE(write("", 64, "light").refused);
}

TEST(QuotaRefusals, AreNamedOnceAMinuteAndThenForgotten) {
  Refusals refusals;
  refusals.add({"/jobs/", 5}, "a", 0);
  EXPECT_TRUE(refusals.identify("b", "other", 0).empty());
  EXPECT_TRUE(refusals.current(0).empty());
  EXPECT_EQ(refusals.identify("a", "batch", 0).size(), 1U);
  refusals.add({"/jobs/", 7}, "a", 59'000);
  EXPECT_TRUE(refusals.identify("a", "batch", 59'000).empty());
  ASSERT_EQ(refusals.current(59'000).size(), 1U);
  EXPECT_EQ(refusals.current(59'000)[0].user, "batch");
  EXPECT_EQ(refusals.current(59'000)[0].offered_bytes, 7U);
  refusals.add({"/jobs/", 7}, "b", 60'000);
  EXPECT_EQ(refusals.identify("b", "batch", 60'000).size(), 1U);
  EXPECT_TRUE(refusals.current(121'000).empty());
}

}  // namespace
}  // namespace gatehouse::quota
