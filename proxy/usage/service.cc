#include "proxy/usage/service.h"

#include <memory>
#include <utility>
#include <vector>

#include "common/env/lifetime.h"
#include "common/rpc/typed.h"
#include "etcd/access/credentials.h"
#include "etcd/client/methods.h"
#include "etcd/usage/forwarded.h"
#include "etcd/usage/report.h"
#include "proto/autopilot_service.pb.h"

namespace gatehouse::usage {
namespace {

// Every release of etcd answers this to root only.
constexpr std::string_view kRootProbePath = client::kUserList.path;

// A loop that hangs must not hold up the report.
constexpr uint64_t kLoopPatienceMs = 1000;

struct ServiceParts {
  upstream::Upstream& members;
  std::shared_ptr<const Meter> meter;
  env::BackgroundPool& background;
  std::string key_namespace;
  std::shared_ptr<const HeldClients::Loop> held;
};

template <typename Request>
class ForwardedCall : public rpc::ServerHandler {
 public:
  // As a stream, because a slow report says nothing about the member's latency.
  ForwardedCall(rpc::ServerCall& call, const ServiceParts& parts)
      : call_(call),
        parts_(parts),
        members_(parts.members, {.stream = true, .repeat = upstream::Repeat::kUntilAnswered}) {}

  void on_message(std::string_view message) final {
    Status status = rpc::parse_message(message, request_);
    if constexpr (requires { normalize(request_); }) {
      if (status.ok()) status = normalize(request_);
    }
    if (!status.ok()) call_.finish(status);
  }
  void on_cancel(const Status&) final { onward_.reset(); }

 protected:
  void forward(std::string_view path, std::string_view message, rpc::UnaryDone done) {
    rpc::CallOptions options;
    options.metadata = forwarded_metadata(call_.metadata(), call_.peer().address);
    options.deadline_ms = call_.deadline_ms();
    onward_ = rpc::call_unary(members_, path, options, message, std::move(done));
  }

  // False if the call has failed.
  bool read_response(const rpc::CallResult& result, std::string_view bytes,
                     google::protobuf::MessageLite& response) {
    const Status status = result.status.ok() ? rpc::parse_message(bytes, response) : result.status;
    if (!status.ok()) call_.finish(status);
    return status.ok();
  }

  void respond(const google::protobuf::MessageLite& response) {
    rpc::send_message(call_, response);
    call_.finish(Status());
  }

  rpc::ServerCall& call_;
  const ServiceParts& parts_;
  Request request_;

 private:
  upstream::Target members_;
  std::unique_ptr<rpc::ClientCall> onward_;
};

class ProxyTop final : public ForwardedCall<gatehousepb::TopRequest> {
 public:
  using ForwardedCall::ForwardedCall;

  void on_half_close() override {
    forward(kTopPath, request_.SerializeAsString(),
            [this](const rpc::CallResult& result, std::string_view bytes) {
              if (result.status.code() == StatusCode::kUnimplemented) return check_root();
              if (!read_response(result, bytes, response_)) return;
              if (!parts_.key_namespace.empty()) response_.Clear();
              add_own_traffic();
            });
  }

 private:
  void check_root() {
    forward(kRootProbePath, "", [this](const rpc::CallResult& result, std::string_view) {
      result.status.ok() ? add_own_traffic() : call_.finish(result.status);
    });
  }

  void add_own_traffic() {
    const auto traffic = std::make_shared<gatehousepb::Traffic>();
    parts_.background.run(
        call_.executor(),
        [traffic, meter = parts_.meter, request = request_, now_ms = call_.executor().now_ms()] {
          *traffic = meter->report(now_ms, request);
        },
        lifetime_.guard([this, traffic] {
          *response_.mutable_proxy() = std::move(*traffic);
          ask_for_held_clients();
        }));
  }

  void ask_for_held_clients() {
    patience_.arm(kLoopPatienceMs);
    const auto take = [this](const std::vector<HeldClients::Row>& rows) {
      for (const HeldClients::Row& each : rows) {
        gatehousepb::HeldRow& row = held_.emplace_back();
        row.set_client(each.client);
        row.set_kind(std::string(queue::name_of(each.kind)));
        row.set_calls(each.calls);
        row.set_longest_wait_ms(each.longest_wait_us / 1000);
      }
      if (--silent_loops_ == 0) patience_.arm(0);
    };
    silent_loops_ = parts_.held->ask_all(lifetime_.guard_on(call_.executor(), take));
  }

  void finish_report() {
    lifetime_.cancel();
    // In a chain of proxies, this replaces the clients of the next one.
    set_held(response_, held_, request_.limit());
    respond(response_);
  }

  gatehousepb::TopResponse response_;
  std::vector<gatehousepb::HeldRow> held_;
  size_t silent_loops_ = 0;
  env::Timer patience_{call_.executor(), [this] { finish_report(); }};
  env::Lifetime lifetime_;
};

class ProxyDiskUsage final : public ForwardedCall<gatehousepb::DiskUsageRequest> {
 public:
  using ForwardedCall::ForwardedCall;

  void on_half_close() override {
    request_.mutable_prefix()->insert(0, parts_.key_namespace);
    forward(kDiskUsagePath, request_.SerializeAsString(),
            [this](const rpc::CallResult& result, std::string_view bytes) {
              gatehousepb::DiskUsageResponse response;
              if (!read_response(result, bytes, response)) return;
              for (gatehousepb::DiskUsageRow& row : *response.mutable_rows()) {
                row.mutable_prefix()->erase(0, parts_.key_namespace.size());
              }
              respond(response);
            });
  }
};

class ProxyAutopilot final : public ForwardedCall<gatehousepb::AutopilotRequest> {
 public:
  using ForwardedCall::ForwardedCall;

  void on_half_close() override {
    forward(call_.method().path(), request_.SerializeAsString(),
            [this](const rpc::CallResult& result, std::string_view bytes) {
              gatehousepb::AutopilotStatus response;
              if (read_response(result, bytes, response)) respond(response);
            });
  }
};

}  // namespace

Recorder::Options recorder_options(RouteUsage& shared, const identity::Voucher* voucher,
                                   AuditLog* audit, std::string route) {
  const auto identify = [&shared, voucher](
                            const rpc::Metadata& metadata,
                            const env::PeerInfo& peer) -> std::optional<std::string> {
    if (auto user = voucher != nullptr ? voucher->caller_of(metadata) : std::nullopt) return user;
    const etcd::Credentials credentials = etcd::credentials_of(metadata, peer);
    if (credentials.in_header()) return shared.logins.find(credentials.value);
    return peer.certificate_common_name;
  };
  return {identify, audit, &shared.logins, std::move(route)};
}

void add_proxy_service(rpc::Server& server, upstream::Upstream& members, const RouteUsage& shared,
                       env::BackgroundPool& background, const std::string& key_namespace) {
  const ServiceParts parts{
      members, shared.meter, background, key_namespace,
      std::make_shared<HeldClients::Loop>(shared.held, members.executor(), members.queue())};
  server.add({kService, "Top"},
             [parts](rpc::ServerCall& call) { return std::make_unique<ProxyTop>(call, parts); });
  server.add({kService, "DiskUsage"}, [parts](rpc::ServerCall& call) {
    return std::make_unique<ProxyDiskUsage>(call, parts);
  });
  for (const char* name : {"Status", "Pause", "Resume"}) {
    server.add({"gatehousepb.Autopilot", name}, [parts](rpc::ServerCall& call) {
      return std::make_unique<ProxyAutopilot>(call, parts);
    });
  }
}

}  // namespace gatehouse::usage
