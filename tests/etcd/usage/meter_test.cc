#include "etcd/usage/meter.h"

#include <gtest/gtest.h>

#include <map>
#include <thread>

#include "etcd/usage/report.h"
#include "etcd/usage/token_users.h"

namespace gatehouse::usage {
namespace {

gatehousepb::Traffic report_of(const Meter& meter, uint64_t now_ms, uint64_t window_s = 60) {
  gatehousepb::TopRequest request;
  request.set_window_seconds(window_s);
  EXPECT_TRUE(normalize(request).ok());
  return meter.report(now_ms, request);
}

TEST(TrafficTable, StaysBoundedAndKeepsTheLargestRows) {
  TrafficTable table;
  for (int i = 0; i < 50'000; ++i) {
    table.add("once-" + std::to_string(i), {.requests = 1, .sent_bytes = 10});
    if (i % 50 == 0) table.add("frequent", {.requests = 1});
    if (i == 7000) table.add("large", {.requests = 1, .sent_bytes = 1'000'000});
    ASSERT_LE(table.rows().size(), TrafficTable::kMaxRows);
  }
  EXPECT_EQ(table.rows().at("frequent").requests, 1000U);
  EXPECT_EQ(table.rows().at("large").sent_bytes, 1'000'000U);
  Counts sum;
  for (const auto& [name, counts] : table.rows()) sum.add(counts);
  EXPECT_EQ(sum.requests, 51'001U);
  EXPECT_EQ(sum.sent_bytes, 1'500'000U);
}

TEST(Meter, NamesLocalConnections) {
  Meter meter;
  Meter::Shard& shard = meter.add_shard(0);
  for (int port = 1; port < 5000; ++port) {
    shard.count(0, {"127.0.0.1\n" + std::to_string(port), "", ""},
                {.requests = port < 4 ? 100U : 1U});
  }
  gatehousepb::TopRequest request;
  ASSERT_TRUE(normalize(request).ok());
  const auto find = [](std::string_view connection) -> std::optional<LocalClient> {
    if (connection == "1" || connection == "2") return LocalClient{"www", 7, "a\nb"};
    return connection == "3" ? std::optional(LocalClient{"www"}) : std::nullopt;
  };
  const gatehousepb::Traffic traffic = meter.report(0, request, find);
  std::map<std::string, uint64_t> requests;
  for (const auto& row : traffic.clients()) requests[row.name()] = row.requests();
  const std::map<std::string, uint64_t> expected = {
      {"127.0.0.1", 4996}, {"a\\x0ab (pid 7, user www)", 200}, {"127.0.0.1:3 (user www)", 100}};
  EXPECT_EQ(requests, expected);
}

TEST(Meter, ForgetsRequestsButNotOpenWatches) {
  Meter meter;
  Meter::Shard& shard = meter.add_shard(100'000);
  const TrafficNames names = {"10.0.0.1", "", "/a/"};
  shard.add_watch(names);
  shard.count(100'000, names, {.requests = 5});
  shard.count(130'000, names, {.requests = 2});
  EXPECT_EQ(report_of(meter, 131'000).total().requests(), 7U);
  EXPECT_EQ(report_of(meter, 131'000).window_ms(), 31'000U);
  EXPECT_EQ(report_of(meter, 131'000, 10).total().requests(), 2U);
  EXPECT_EQ(report_of(meter, 131'000, 10).window_ms(), 11'000U);
  shard.count(165'000, names, {.requests = 1});  // reuses the first period
  EXPECT_EQ(report_of(meter, 165'000).total().requests(), 3U);
  EXPECT_EQ(report_of(meter, 900'000).total().requests(), 0U);
  EXPECT_EQ(report_of(meter, 900'000).total().watches(), 1U);
  shard.remove_watch(names);
  EXPECT_EQ(report_of(meter, 900'000).clients_size(), 0);
}

TEST(Meter, ReportsWhileLoopsCount) {
  Meter meter;
  const auto count = [&meter] {
    Meter::Shard& shard = meter.add_shard(0);
    for (uint32_t i = 0; i < 5000; ++i) {
      shard.count(i, {"host", "user", std::to_string(i)},
                  {.requests = 1, .port_requests = 1, .port = i % 4 == 0 ? i : 7777});
    }
  };
  std::thread first(count), second(count);
  for (int i = 0; i < 20; ++i) EXPECT_LE(report_of(meter, 5000).total().requests(), 10'000U);
  first.join();
  second.join();
  const gatehousepb::Traffic traffic = report_of(meter, 5000);
  EXPECT_EQ(traffic.total().requests(), 10'000U);
  EXPECT_EQ(busiest_port(traffic.clients(0)), 7777U);
  ASSERT_EQ(traffic.prefixes_size(), 11);
  EXPECT_EQ(traffic.prefixes(10).name(), kOtherRow);
}

TEST(Names, GroupAndEscape) {
  EXPECT_EQ(traffic_prefix("/registry/pods/default/web"), "/registry/pods/");
  EXPECT_EQ(traffic_prefix("app/key"), "app/");
  EXPECT_EQ(traffic_prefix("job-17"), "job-");
  EXPECT_EQ(traffic_prefix("17"), "1");
  EXPECT_EQ(traffic_prefix(""), "");
  EXPECT_EQ(printable("é\n\x1b\\\xff\xc2\x9b"), "é\\x0a\\x1b\\x5c\\xff\\xc2\\x9b");
  EXPECT_EQ(split_address("[::1]:80").host, "[::1]");
  EXPECT_EQ(split_address("unix:/run/a:1").host, "unix");
}

TEST(HeldClients, AreMergedLimitedAndPrintable) {
  std::vector<gatehousepb::HeldRow> rows;
  const auto add = [&](const char* client, const char* kind, uint64_t calls, uint64_t wait_ms) {
    gatehousepb::HeldRow& row = rows.emplace_back();
    row.set_client(client);
    row.set_kind(kind);
    row.set_calls(calls);
    row.set_longest_wait_ms(wait_ms);
  };
  add("unix", "list", 4, 900);
  add("\x1b[2J\xff", "write", 6, 10);
  add("unix", "login", 2, 50);
  add("10.0.0.1:1", "read", 1, 70);
  add("unix", "list", 5, 300);
  gatehousepb::TopResponse response;
  set_held(response, rows, /*limit=*/2);
  EXPECT_EQ(to_json(response),
            R"json({"held":[{"client":"unix","kind":"list","calls":9,"longest_wait_ms":900},)json"
            R"json({"client":"\\x1b[2J\\xff","kind":"write","calls":6,"longest_wait_ms":10},)json"
            R"json({"client":"(other)","kind":"","calls":3,"longest_wait_ms":70}],)json"
            R"json("members":[]})json");
  set_held(response, {}, /*limit=*/2);
  EXPECT_EQ(to_json(response), R"({"members":[]})");
}

TEST(RecentTokens, KeepsThoseInUse) {
  RecentTokens tokens(4);
  tokens.add("busy", "app");
  for (int i = 0; i < 100; ++i) {
    tokens.add(std::to_string(i), "other");
    ASSERT_NE(tokens.find("busy"), nullptr);
  }
  EXPECT_EQ(*tokens.find("busy"), "app");
  EXPECT_EQ(tokens.find("90"), nullptr);
}

}  // namespace
}  // namespace gatehouse::usage
