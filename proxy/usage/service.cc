#include "proxy/usage/service.h"

#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "common/env/lifetime.h"
#include "common/rpc/typed.h"
#include "etcd/access/credentials.h"
#include "etcd/client/methods.h"
#include "etcd/usage/forwarded.h"
#include "etcd/usage/live_scan.h"
#include "etcd/usage/report.h"
#include "proto/autopilot_service.pb.h"

namespace gatehouse::usage {
namespace {

// Every release of etcd answers this to root only.
constexpr std::string_view kRootProbePath = client::kUserList.path;

// A loop that hangs must not hold up the report.
constexpr uint64_t kLoopPatienceMs = 1000;
constexpr std::chrono::seconds kLongestSearch{1};

struct ServiceParts {
  upstream::Upstream& members;
  std::shared_ptr<const Meter> meter;
  std::shared_ptr<History> history;
  std::shared_ptr<LocalClients> local_clients;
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
    if constexpr (requires { normalize(request_, kMaxProxyWindowSeconds); }) {
      if (status.ok()) status = normalize(request_, kMaxProxyWindowSeconds);
    } else if constexpr (requires { normalize(request_); }) {
      if (status.ok()) status = normalize(request_);
    }
    if (!status.ok()) call_.finish(status);
  }
  void on_cancel(const Status&) final { onward_.reset(); }

 protected:
  void forward(std::string_view path, std::string_view message, rpc::UnaryDone done,
               rpc::CallOptions options = {}) {
    options.metadata = forwarded_metadata(call_.metadata(), call_.peer().address);
    options.deadline_ms = call_.deadline_ms();
    onward_ = rpc::call_unary(members_, path, options, message, std::move(done));
  }

  // For members that do not have the method, and so have not checked the caller.
  void check_root(std::function<void()> then) {
    forward(kRootProbePath, "",
            [this, then = std::move(then)](const rpc::CallResult& result, std::string_view) {
              result.status.ok() ? then() : call_.finish(result.status);
            });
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
    gatehousepb::TopRequest onward = request_;
    if (needs_history()) onward.clear_window_seconds();
    forward(kTopPath, onward.SerializeAsString(),
            [this](const rpc::CallResult& result, std::string_view bytes) {
              if (result.status.code() == StatusCode::kUnimplemented) {
                return check_root([this] { ask_for_held_clients(); });
              }
              if (!read_response(result, bytes, response_)) return;
              if (!parts_.key_namespace.empty() || needs_history()) response_.Clear();
              ask_for_held_clients();
            });
  }

 private:
  bool needs_history() const { return request_.window_seconds() > kMaxWindowSeconds; }

  void ask_for_held_clients() {
    patience_.arm(kLoopPatienceMs);
    const auto take = [this](const std::vector<HeldClients::Row>& rows) {
      for (const HeldClients::Row& each : rows) {
        gatehousepb::HeldRow& row = held_.emplace_back();
        row.set_client(each.client.starts_with("unix") ? "unix" : each.client);
        row.set_kind(std::string(queue::name_of(each.kind)));
        row.set_calls(each.calls);
        row.set_longest_wait_ms(each.longest_wait_us / 1000);
      }
      if (--silent_loops_ == 0) patience_.arm(0);
    };
    silent_loops_ = parts_.held->ask_all(questions_.guard_on(call_.executor(), take));
  }

  void add_own_traffic() {
    questions_.cancel();
    // In a chain of proxies, this replaces the clients of the next one.
    set_held(response_, held_, request_.limit());
    response_.clear_refused();
    const uint64_t now_ms = call_.executor().now_ms();
    for (const quota::Refusal& refusal : parts_.members.options().brake->refusals(now_ms)) {
      *response_.add_refused() = row_of(refusal);
    }
    const auto report = std::make_shared<gatehousepb::TopResponse>(std::move(response_));
    const auto complete = [report, meter = parts_.meter, clients = parts_.local_clients,
                           history = needs_history() ? parts_.history : nullptr, request = request_,
                           now_ms] {
      ProcessSearch search(ProcessSearch::Clock::now() + kLongestSearch);
      const auto find = [&](std::string_view address) { return clients->find(address, search); };
      for (gatehousepb::HeldRow& row : *report->mutable_held()) {
        if (const auto client = find(row.client())) {
          row.set_program(printable(describe(*client, "unknown program")));
        }
      }
      *report->mutable_proxy() = history ? history->report(*meter, now_ms, request, find)
                                         : meter->report(now_ms, request, find);
    };
    parts_.background.run(call_.executor(), complete,
                          lifetime_.guard([this, report] { respond(*report); }));
  }

  gatehousepb::TopResponse response_;
  std::vector<gatehousepb::HeldRow> held_;
  size_t silent_loops_ = 0;
  env::Timer patience_{call_.executor(), [this] { add_own_traffic(); }};
  env::Lifetime questions_;  // to the loops
  env::Lifetime lifetime_;
};

class ProxyDiskUsage final : public ForwardedCall<gatehousepb::DiskUsageRequest> {
 public:
  using ForwardedCall::ForwardedCall;

  void on_half_close() override {
    request_.mutable_prefix()->insert(0, parts_.key_namespace);
    forward(kDiskUsagePath, request_.SerializeAsString(),
            [this](const rpc::CallResult& result, std::string_view bytes) {
              if (result.status.code() == StatusCode::kUnimplemented) {
                return check_root([this] { read_page(); });
              }
              gatehousepb::DiskUsageResponse response;
              if (read_response(result, bytes, response)) respond_within_namespace(response);
            });
  }

 private:
  void read_page() {
    if (!scan_) scan_.emplace(request_);
    const auto done = [this](const rpc::CallResult& result, std::string_view page) {
      if (const Status status = scan_->take(result.status, page); !status.ok()) {
        return call_.finish(status);
      }
      scan_->done() ? add_file_size() : read_page();
    };
    rpc::CallOptions options;
    options.max_receive_bytes = scan_->pager().max_response_bytes();
    forward(client::kRange.path, scan_->pager().request(), done, options);
  }

  void add_file_size() {
    forward(client::kStatus.path, "",
            [this](const rpc::CallResult& result, std::string_view bytes) {
              etcdserverpb::StatusResponse member;
              if (read_response(result, bytes, member))
                respond_within_namespace(scan_->response(member));
            });
  }

  void respond_within_namespace(gatehousepb::DiskUsageResponse response) {
    for (gatehousepb::DiskUsageRow& row : *response.mutable_rows()) {
      row.mutable_prefix()->erase(0, parts_.key_namespace.size());
    }
    respond(response);
  }

  std::optional<LiveScan> scan_;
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
                                   AuditLog* audit, std::string route,
                                   const RefusedWriters& refused) {
  const auto identify = [&shared, voucher](
                            const rpc::Metadata& metadata,
                            const env::PeerInfo& peer) -> std::optional<std::string> {
    if (auto user = voucher != nullptr ? voucher->caller_of(metadata) : std::nullopt) return user;
    const etcd::Credentials credentials = etcd::credentials_of(metadata, peer);
    if (credentials.in_header()) return shared.logins.find(credentials.value);
    return peer.certificate_common_name;
  };
  return {identify,
          audit,
          &shared.logins,
          std::move(route),
          std::bind_front(&LocalClients::find_quickly, shared.local_clients),
          refused};
}

void add_proxy_service(rpc::Server& server, upstream::Upstream& members, const RouteUsage& shared,
                       env::BackgroundPool& background, const std::string& key_namespace) {
  const ServiceParts parts{
      members,
      shared.meter,
      shared.history,
      shared.local_clients,
      background,
      key_namespace,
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
