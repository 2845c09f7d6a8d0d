// A proxy that mirrors by use, and the clients of its tests.
#pragma once

#include <gtest/gtest.h>

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "common/base/prefix.h"
#include "etcd/errors.h"
#include "tests/proxy/api/distant_member.h"
#include "tests/proxy/api/fake_member.h"
#include "tests/proxy/api/small_proxy.h"

namespace gatehouse::proxy::api::testing {

// Clients with tokens that read at low rates.
struct Automatic : ::testing::Test {
  explicit Automatic(const mirror::MirrorsOptions& options = {.automatic = true}) {
    member.add_to(rig.host(kMember).server);
    proxy = std::make_unique<SmallProxy>(rig, options);
    rig.sim.advance(10);
  }

  void enable_authentication() {
    member.authorize = [this](const rpc::Metadata& metadata, const mirror::KeyRange& range) {
      const std::string token(rpc::find(metadata, "token").value_or(""));
      if (token.empty()) return etcd::errors::kUserEmpty.status();
      used_ms[token] = rig.sim.now_ms();
      if (!grants.contains(token)) return etcd::errors::kInvalidToken.status();
      for (const std::string& prefix : grants[token]) {
        if (mirror::KeyRange{prefix, prefix_end(prefix)}.covers(range)) return Status();
      }
      return etcd::errors::kPermissionDenied.status();
    };
  }

  static rpc::CallOptions as(const std::string& token) {
    return token.empty() ? rpc::CallOptions() : rpc::CallOptions{.metadata = {{"token", token}}};
  }
  // The first value, with "cached " in front if a mirror served it; or "refused".
  std::string read(const std::string& token, const std::string& key, const std::string& end = "") {
    const auto hits = proxy->metrics.cache_hits.value();
    const auto answer = proxy->read(key, end, /*serializable=*/true, as(token));
    rig.sim.advance(5);
    if (!answer.status.ok()) return "refused";
    return (proxy->metrics.cache_hits.value() > hits ? "cached " : "") +
           answer.response.kvs(0).value();
  }
  std::string third_read(const std::string& token, const std::string& key,
                         const std::string& end = "") {
    read(token, key, end);
    read(token, key, end);
    return read(token, key, end);
  }
  uint64_t forwarded(mirror::Forwarded reason) const {
    return proxy->metrics.forwarded[static_cast<size_t>(reason)].value();
  }

  // 200 keys in 50 directories, each read every five seconds, beside writes to other keys.
  void expect_cheap_polling(const std::string& token) {
    const auto key = [](int i) {
      return "/app/" + std::to_string(i % 50) + "/" + std::to_string(i);
    };
    const auto requests = [this] {
      return member.reads + member.revisions_asked + member.progress_requests + member.transactions;
    };
    for (int i = 0; i < 200; ++i) member.put(key(i), "v");
    int before = 0;
    for (int round = 0; round < 5; ++round) {
      before = requests();
      for (int i = 0; i < 200; ++i) {
        const std::string value = read(token, key(i));
        ASSERT_TRUE(round < 2 || value == "cached v") << round << " " << key(i);
        if (i % 20 == 0) member.put("/elsewhere", "v");
        rig.sim.advance(20);
      }
    }
    // Per second: the revision, progress, and the token's permissions.
    EXPECT_LE(requests() - before, 6 * (token.empty() ? 2 : 4));
    EXPECT_EQ(member.watchers(), 200U);
  }

  std::map<std::string, std::vector<std::string>> grants{
      {"alice", {"/app/"}}, {"bob", {"/app/"}}, {"narrow", {"/app/1", "/app/2", "/app/3"}}};
  std::map<std::string, uint64_t> used_ms;
  FakeMember member;
  rpc::testing::Rig rig;
  std::unique_ptr<SmallProxy> proxy;
};

struct BorrowingForWatches : Automatic {
  BorrowingForWatches() : Automatic({.automatic = true, .borrow_for_watches = true}) {}
};

struct AutomaticWithLittleMemory : Automatic {
  AutomaticWithLittleMemory() : Automatic({.max_bytes = 1 << 20, .automatic = true}) {}
};

// Anonymous clients that read in bursts.
struct ByUse : ::testing::Test {
  static constexpr int kReads = 100;

  explicit ByUse(const mirror::MirrorsOptions& options = {.max_bytes = 8 << 20,
                                                          .automatic = true}) {
    member.add_to(rig.host(kMember).server);
    proxy = std::make_unique<SmallProxy>(rig, options);
    rig.sim.advance(10);
  }

  etcdserverpb::RangeResponse read(const std::string& key, const std::string& end = "") {
    const SmallProxy::Answer answer = proxy->read(key, end);
    EXPECT_TRUE(answer.status.ok()) << answer.status.to_string();
    return answer.response;
  }

  // So often that it is worth a mirror, and then a moment for that.
  void read_much(const std::string& key, const std::string& end = "") {
    for (int i = 0; i < kReads; ++i) read(key, end);
    rig.sim.advance(mirror::Keeper::kLookMs + 10);
  }

  std::vector<std::string> mirrored() const {
    std::vector<std::string> names;
    const auto list = proxy->mirrors.list();
    for (const auto& mirror : *list) {
      if (mirror->serving())
        names.push_back(mirror->prefix() + (mirror->extent().one_key ? "" : "*"));
    }
    return names;
  }

  int64_t dropped(const char* reason) const {
    return static_cast<int64_t>(proxy->metrics.dropped.with({reason}).value());
  }

  using Names = std::vector<std::string>;
  FakeMember member;
  rpc::testing::Rig rig;
  std::unique_ptr<SmallProxy> proxy;
};

struct NotByUse : ByUse {
  NotByUse() : ByUse({.prefixes = {"/conf/", "/data/", "/lock/"}}) {}
};

// A distant member, so that every extra round trip shows.
struct HarmlessCache : DistantMember {
  static constexpr size_t kHuge = 400'000;

  Recorder& read(const std::string& key, const std::string& end, bool serializable,
                 const rpc::CallOptions& options = {}) {
    etcdserverpb::RangeRequest request;
    request.set_key(key);
    request.set_range_end(end);
    request.set_serializable(serializable);
    return unary(*proxied, client::kRange.path, request.SerializeAsString(), options);
  }
  static std::string value_of(const Recorder& recorder) {
    etcdserverpb::RangeResponse response;
    if (recorder.messages.empty() || !response.ParseFromString(recorder.messages[0])) return "none";
    return response.kvs().empty() ? "absent" : response.kvs(0).value();
  }
  void attract(const std::string& key, const std::string& end = "") {
    for (int i = 0; i < 2; ++i) round_trips(read(key, end, /*serializable=*/true), 1);
    rig.sim.advance(3000);
    ASSERT_EQ(round_trips(read(key, end, /*serializable=*/true), 1), 0U);
  }
  Recorder& watcher(const std::string& key, const std::string& end = "",
                    const rpc::CallOptions& options = {}) {
    Recorder& recorder =
        stream(*proxied, client::kWatch.path,
               {client::encode_watch({key, end}, {.progress_notify = true})}, options);
    rig.sim.advance(3000);
    return recorder;
  }
  void write_through_proxy(const std::string& key) {
    etcdserverpb::PutRequest request;
    request.set_key(key);
    round_trips(unary(*proxied, "/etcdserverpb.KV/Put", request.SerializeAsString()), 1);
  }
  // Including the time until the proxy has seen the call.
  uint64_t wait_ms(const Recorder& recorder, size_t responses = 1) {
    const uint64_t began_ms = rig.sim.now_ms();
    round_trips(recorder, responses);
    return rig.sim.now_ms() - began_ms;
  }
  void add_huge_keys(const std::string& directory) {
    for (int i = 0; i < 40; ++i) member.put(directory + std::to_string(i), std::string(kHuge, 'v'));
  }

  const rpc::CallOptions leader{.metadata = {{"hasleader", "true"}}};
  const uint64_t one_round_trip_ms = kRoundTripMs * 13 / 10;
};

}  // namespace gatehouse::proxy::api::testing
