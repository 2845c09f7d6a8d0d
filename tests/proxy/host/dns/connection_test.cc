// The way from bytes to bytes, and over a stream in memory, on virtual time.
#include "proxy/host/dns/connection.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <optional>

#include "common/codec/fixed.h"
#include "common/rpc/local_target.h"
#include "proxy/mirrored_records.h"
#include "tests/common/loop/support.h"
#include "tests/common/sim/executor.h"
#include "tests/common/sim/memory_network.h"
#include "tests/proxy/host/dns/names_for_test.h"
#include "tests/proxy/host/dns/response_text.h"

namespace gatehouse::dns {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

constexpr uint64_t kMaxStaleMs = 5'000;
constexpr mirror::Condition kServing{mirror::Contents::kProven, mirror::Audience::kAnyone,
                                     mirror::Supply::kWatch};

class ConnectionTest : public ::testing::Test {
 protected:
  ConnectionTest() {
    mirror().store.reset(tree_of({{"/skydns/local/db/x1", R"({"host":"10.0.0.1"})"}}), 5);
    mirror().clear_suspicions(mirror().suspicions());
    mirror().set_condition(kServing, executor_.now_ms());
    mirror().confirm(5, executor_.now_ms());
  }
  mirror::Mirror& mirror() { return **mirrors_.list()->begin(); }

  int rcode(std::string_view name) {
    return read_response(responder_.respond(query_bytes(name, Type::kA), Transport::kUdp)).rcode;
  }

  void connect(const net::LinkOptions& options = {}) {
    auto [client, server] = net::make_memory_pair(executor_, executor_, options);
    heard_ = {};
    client_ = std::move(client);
    client_->start(heard_);
    connection_ = std::make_unique<Connection>(executor_, std::move(server), responder_, [this] {
      executor_.destroy_later(std::move(connection_));
    });
  }
  static std::string framed(std::string_view query) {
    std::string bytes;
    codec::append_big_endian(bytes, static_cast<uint16_t>(query.size()));
    return bytes.append(query);
  }
  // The ids of the answers so far.
  std::vector<int> ids() const {
    std::vector<int> ids;
    for (std::string_view rest = heard_.bytes; !rest.empty();) {
      const size_t bytes = codec::load_big_endian<uint16_t>(rest.data());
      const Told told = read_response(rest.substr(2, bytes));
      EXPECT_THAT(told.answers, ElementsAre("db.local. 300 A 10.0.0.1"));
      ids.push_back(told.id);
      rest.remove_prefix(2 + bytes);
    }
    return ids;
  }

  env::SimExecutor executor_;
  mirror::Mirrors mirrors_{
      {.prefixes = {"/skydns/"}, .max_stale_ms = kMaxStaleMs, .internal_prefix = "/skydns/"}};
  proxy::MirroredRecords records_{executor_, mirrors_};
  rpc::Server server_;
  rpc::LocalTarget members_{server_, executor_};
  metrics::Registry registry_;
  const Zones zones_{{*Name::parse("local")}, "/skydns"};
  Responder responder_{executor_, zones_, records_, members_, registry_, log::Logger()};
  loop::NotingSink heard_;
  std::unique_ptr<env::ByteStream> client_;
  std::unique_ptr<Connection> connection_;
};

TEST_F(ConnectionTest, OnlyAMirrorThatServesIsRead) {
  EXPECT_EQ(rcode("db.local"), 0);
  for (const mirror::Condition condition : {mirror::Condition(),
                                            {mirror::Contents::kProven, mirror::Audience::kDenied},
                                            {mirror::Contents::kTooLarge}}) {
    mirror().set_condition(condition, executor_.now_ms());
    EXPECT_EQ(rcode("db.local"), 2) << mirror::state_name(condition.state());
    EXPECT_EQ(rcode("example.com"), 5);
  }
  mirror().set_condition(kServing, executor_.now_ms());
  executor_.advance(kMaxStaleMs);
  EXPECT_EQ(rcode("db.local"), 0);
  executor_.advance(1);
  EXPECT_EQ(rcode("db.local"), 2);
  mirror().confirm(5, executor_.now_ms());
  EXPECT_EQ(rcode("db.local"), 0);
}

TEST_F(ConnectionTest, WhatWasAnsweredIsCounted) {
  rcode("db.local");
  rcode("db.local");
  rcode("nothing.local");
  responder_.respond("garbage", Transport::kUdp);
  const std::string page = registry_.serialize();
  EXPECT_THAT(page,
              HasSubstr("gatehouse_proxy_dns_requests_total{rcode=\"NOERROR\",type=\"A\"} 2"));
  EXPECT_THAT(page,
              HasSubstr("gatehouse_proxy_dns_requests_total{rcode=\"NXDOMAIN\",type=\"A\"} 1"));
  EXPECT_THAT(page, HasSubstr("gatehouse_proxy_dns_request_duration_seconds_count 3"));
  EXPECT_THAT(page, HasSubstr("gatehouse_proxy_dns_dropped_total 1"));
}

TEST_F(ConnectionTest, AnswersInOrderHoweverTheBytesCome) {
  for (const size_t chunk : {size_t{1}, size_t{7}, size_t{64 * 1024}}) {
    net::LinkOptions options;
    options.max_chunk_bytes = chunk;
    connect(options);
    client_->write(framed(query_bytes("db.local", Type::kA, 1)) +
                   framed(query_bytes("db.local", Type::kA, 2)));
    executor_.run_until_idle();
    client_->write(framed(query_bytes("db.local", Type::kA, 3)));
    client_->finish_writing();
    executor_.run_until_idle();
    EXPECT_THAT(ids(), ElementsAre(1, 2, 3));
    EXPECT_EQ(connection_, nullptr);
  }
}

TEST_F(ConnectionTest, MakesNoAnswersThatNobodyTakes) {
  net::LinkOptions options;
  options.window_bytes = 1000;
  connect(options);
  client_->pause_reading();
  constexpr int kQueries = 10'000;
  std::string all;
  for (int i = 0; i < kQueries; ++i) {
    all += framed(query_bytes("db.local", Type::kA, static_cast<uint16_t>(i)));
  }
  client_->write(all);
  executor_.run_until_idle();
  EXPECT_LT(responder_.metrics().seconds.count(), kQueries / 2);
  client_->resume_reading();
  executor_.run_until_idle();
  EXPECT_EQ(ids().size(), static_cast<size_t>(kQueries));
}

TEST_F(ConnectionTest, EndsWhenNothingComesOrWhatIsNoQuery) {
  connect();
  client_->write(framed(query_bytes("db.local", Type::kA)).substr(0, 9));
  executor_.advance(Connection::kIdleMs - 1);
  EXPECT_NE(connection_, nullptr);
  executor_.advance(1);
  EXPECT_EQ(connection_, nullptr);

  connect();
  client_->write(framed("garbage"));
  executor_.run_until_idle();
  EXPECT_EQ(connection_, nullptr);
  EXPECT_EQ(heard_.bytes, "");
}

}  // namespace
}  // namespace gatehouse::dns
