// An Upstream before one member in memory, on virtual time.
#pragma once

#include <memory>
#include <string>

#include "common/metrics/metrics.h"
#include "common/rpc/typed.h"
#include "proto/rpc.pb.h"
#include "proxy/upstream/upstream.h"
#include "tests/common/rpc/rig.h"
#include "tests/common/sim/log_capture.h"

namespace gatehouse::upstream::testing {

struct OneMember {
  explicit OneMember(Account* account = nullptr, identity::Voucher* voucher = nullptr)
      : host(rig.host("m1:1")) {
    rpc::add_unary<etcdserverpb::StatusRequest, etcdserverpb::StatusResponse>(
        host.server, "etcdserverpb.Maintenance", "Status",
        [](rpc::ServerCall&, const etcdserverpb::StatusRequest&,
           etcdserverpb::StatusResponse& response) {
          response.set_leader(1);
          return Status();
        });
    Options options;
    options.endpoints = {"m1:1"};
    options.connection_for = [](const std::string&) { return rpc::SubchannelOptions(); };
    options.account = account;
    options.voucher = voucher;
    upstream = std::make_unique<Upstream>(
        rig.sim, rig.entropy, [this](const std::string&) -> net::Dialer& { return *rig.dialer; },
        options, log.logger(), metrics);
    rig.sim.advance(10);
  }

  rpc::testing::Rig rig;
  rpc::testing::Host& host;
  log::Capture log;
  metrics::Registry registry;
  Metrics metrics{registry};
  std::unique_ptr<Upstream> upstream;
};

}  // namespace gatehouse::upstream::testing
