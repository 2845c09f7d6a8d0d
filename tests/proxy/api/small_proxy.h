// All that one loop of the proxy has for reads and watches, on virtual time.
#pragma once

#include <optional>
#include <string>
#include <utility>

#include "common/metrics/metrics.h"
#include "common/rpc/local_target.h"
#include "common/rpc/typed.h"
#include "proto/rpc.pb.h"
#include "proxy/api/services.h"
#include "proxy/mirror/keeper.h"
#include "tests/common/rpc/rig.h"
#include "tests/common/sim/log_capture.h"

namespace gatehouse::proxy::api::testing {

inline const std::string kMember = "m1:1";

struct SmallProxy {
  SmallProxy(rpc::testing::Rig& the_rig, const mirror::MirrorsOptions& options,
             mirror::CopyDirectory* copies = nullptr, upstream::Account* account = nullptr)
      : rig(the_rig),
        mirrors(options),
        upstream(
            rig.sim, rig.entropy,
            [this](const std::string&) -> net::Dialer& { return *rig.dialer; },
            upstream_options(account), log.logger(), upstream_metrics),
        keep_alives(upstream, {}, metrics),
        from_mirrors(mirrors, upstream, metrics, {}),
        target(server, rig.sim) {
    add_services(server, upstream, {}, keep_alives, from_mirrors);
    keeper.emplace(mirrors, upstream, metrics, copies);
  }

  struct Answer {
    Status status;
    etcdserverpb::RangeResponse response;
  };
  Answer read(const std::string& key, const std::string& end = "", bool serializable = true,
              const rpc::CallOptions& options = {}) {
    etcdserverpb::RangeRequest request;
    request.set_key(key);
    request.set_range_end(end);
    request.set_serializable(serializable);
    std::optional<Answer> answer;
    const auto call = rpc::call_unary_typed<etcdserverpb::RangeResponse>(
        target, "/etcdserverpb.KV/Range", options, request,
        [&](const rpc::CallResult& result, const etcdserverpb::RangeResponse& response) {
          answer = {result.status, response};
        });
    rig.sim.run_until_idle();
    return answer.value_or(Answer{unavailable("no answer"), {}});
  }

  static upstream::Options upstream_options(upstream::Account* account = nullptr) {
    upstream::Options options;
    options.account = account;
    options.endpoints = {kMember};
    options.connection_for = [](const std::string&) {
      rpc::SubchannelOptions connection;
      connection.backoff.first_ms = 200;  // as the proxy's
      connection.backoff.max_ms = 1000;
      return connection;
    };
    return options;
  }

  rpc::testing::Rig& rig;
  log::Capture log;
  metrics::Registry registry;
  const upstream::Metrics upstream_metrics{registry};
  const mirror::Metrics metrics{registry};
  mirror::Mirrors mirrors;
  rpc::Server server;
  upstream::Upstream upstream;
  KeepAlives keep_alives;
  FromMirrors from_mirrors;
  std::optional<mirror::Keeper> keeper;
  rpc::LocalTarget target;
};

}  // namespace gatehouse::proxy::api::testing
