// A member 100 ms away on virtual time, which a gRPC client reaches directly and through a proxy.
#pragma once

#include <gtest/gtest.h>

#include <functional>
#include <list>
#include <memory>
#include <string>
#include <vector>

#include "etcd/client/methods.h"
#include "etcd/client/requests.h"
#include "tests/proxy/api/fake_member.h"
#include "tests/proxy/api/small_proxy.h"

namespace gatehouse::proxy::api::testing {

struct DistantMember : ::testing::Test {
  using Recorder = rpc::testing::Recorder;
  static constexpr uint64_t kRoundTripMs = 100;

  // Keys below /m/ are mirrored.
  explicit DistantMember(const httpio::ServerConnectionOptions& options = {}) {
    rig.network.set_link("client", kMember, {.delay_ms = kRoundTripMs / 2});
    rpc::Server& server = rig.host(kMember, options).server;
    member.add_to(server);
    rpc::add_unary<etcdserverpb::PutRequest, etcdserverpb::PutResponse>(
        server, "etcdserverpb.KV", "Put",
        [this](rpc::ServerCall&, const etcdserverpb::PutRequest& request,
               etcdserverpb::PutResponse& response) {
          response.mutable_header()->set_revision(member.put(request.key(), request.value()));
          return Status();
        });
    proxy = std::make_unique<SmallProxy>(
        rig, mirror::MirrorsOptions{.prefixes = {"/m/"}, .automatic = true});
    front = std::make_unique<httpio::ServerWorker>(
        rig.sim, std::make_unique<rpc::testing::GrpcRequests>(proxy->server, rig.sim),
        httpio::ServerConnectionOptions(), counters, nullptr);
    rig.network.listen("proxy:1", rig.sim, [this](std::unique_ptr<env::ByteStream> stream) {
      front->adopt(std::move(stream));
    });
    proxied = rig.subchannel("proxy:1");
    direct = rig.subchannel(kMember);
    proxied->connect_now();
    direct->connect_now();
    rig.sim.advance(5000);
  }

  Recorder& stream(rpc::CallTarget& target, std::string_view path,
                   const std::vector<std::string>& requests, const rpc::CallOptions& options = {}) {
    Recorder& recorder = calls.emplace_back();
    rig.begin(target, recorder, path, options);
    for (const std::string& request : requests) recorder.call->send(request);
    return recorder;
  }
  Recorder& unary(rpc::CallTarget& target, std::string_view path, const std::string& request,
                  const rpc::CallOptions& options = {}) {
    Recorder& recorder = stream(target, path, {request}, options);
    recorder.call->half_close();
    return recorder;
  }
  Recorder& get(const std::string& key, bool serializable = false) {
    etcdserverpb::RangeRequest request;
    request.set_key(key);
    request.set_serializable(serializable);
    return unary(*proxied, client::kRange.path, request.SerializeAsString());
  }

  // The time until the call has this many responses, rounded to round trips. Gives up after 100.
  uint64_t round_trips(const Recorder& recorder, size_t responses) {
    uint64_t ms = 0;
    for (; recorder.messages.size() < responses && ms < 100 * kRoundTripMs; ++ms)
      rig.sim.advance(1);
    return (ms + kRoundTripMs * 9 / 10) / kRoundTripMs;
  }

  static std::string watch(const std::string& key, int64_t id = 0) {
    return client::encode_watch({key, ""}, {.watch_id = id});
  }
  static std::string renewal(int64_t lease) {
    etcdserverpb::LeaseKeepAliveRequest request;
    request.set_id(lease);
    return request.SerializeAsString();
  }
  static std::vector<std::string> many(int count, const std::function<std::string(int)>& make) {
    std::vector<std::string> requests;
    requests.reserve(static_cast<size_t>(count));
    for (int i = 0; i < count; ++i) requests.push_back(make(i));
    return requests;
  }

  FakeMember member;
  rpc::testing::Rig rig;
  std::unique_ptr<SmallProxy> proxy;
  httpio::TrafficCounters counters;
  std::unique_ptr<httpio::ServerWorker> front;
  std::unique_ptr<rpc::Subchannel> proxied;
  std::unique_ptr<rpc::Subchannel> direct;
  std::list<Recorder> calls;
};

}  // namespace gatehouse::proxy::api::testing
