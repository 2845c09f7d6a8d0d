#include "member/usage/service.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "etcd/access/credentials.h"
#include "etcd/usage/report.h"
#include "member/api/unary.h"
#include "member/usage/disk_usage.h"

namespace gatehouse::usage {
namespace {

// Each scan occupies a background thread, which clients' large reads need too.
constexpr int kMaxDiskScans = 2;

using Reports = std::vector<ClusterTraffic::Report>;

gatehousepb::TopResponse merge_reports(Reports reports, const gatehousepb::TopRequest& request) {
  std::sort(reports.begin(), reports.end(),
            [](const auto& a, const auto& b) { return a.member < b.member; });
  gatehousepb::TopResponse response;
  TrafficSum sum;
  for (const ClusterTraffic::Report& report : reports) {
    gatehousepb::Traffic traffic;
    const Status status = report.traffic.ok() ? rpc::parse_message(*report.traffic, traffic)
                                              : report.traffic.status();
    if (status.ok()) sum.add(traffic);
    gatehousepb::TopResponse::Member& member = *response.add_members();
    member.set_name(printable(report.member));
    member.set_error(printable(status.message()));
  }
  *response.mutable_cluster() = sum.top(request);
  return response;
}

class UsageCall : public api::Unary {
 public:
  UsageCall(rpc::ServerCall& call, api::Context& context, MemberUsage& shared)
      : Unary(call, context), shared_(shared) {
    require(api::access_of(call.method()));
  }

 protected:
  // False if the call has failed.
  template <typename Request>
  bool read_request(Request& message) {
    if (!parse_or_fail(message)) return false;
    const Status valid = normalize(message);
    if (!valid.ok()) fail(valid);
    return valid.ok();
  }

  // `work` may outlive the call.
  void respond_from_background(std::function<Result<std::string>()> work) {
    const auto result = std::make_shared<Result<std::string>>(std::string());
    run_in_background(
        [result, work = std::move(work)] { *result = work(); },
        [this, result] { result->ok() ? respond(**result) : fail(result->status()); });
  }

  MemberUsage& shared_;
};

class TopCall final : public UsageCall {
 public:
  using UsageCall::UsageCall;

 private:
  void run() override {
    if (!read_request(top_)) return;
    // A client that is spread over the members may be among the largest only in their sum.
    each_ = top_;
    each_.set_limit(kMaxReportRows);
    shared_.collect(each_.SerializeAsString(),
                    lifetime().guard_on(call().executor(), [this](Reports reports) {
                      on_reports(std::move(reports));
                    }));
  }

  void on_reports(Reports reports) {
    const auto members = context().cluster.members();
    const membership::Member* const self = members->find(context().cluster.local_id());
    reports.push_back({self != nullptr ? self->name : "", std::string()});
    respond_from_background([&meter = shared_.meter, top = top_, each = each_,
                             reports = std::move(reports),
                             now_ms = call().executor().now_ms()]() mutable {
      reports.back().traffic = meter.report(now_ms, each).SerializeAsString();
      return merge_reports(std::move(reports), top).SerializeAsString();
    });
  }

  gatehousepb::TopRequest top_;
  gatehousepb::TopRequest each_;
};

class DiskUsageCall final : public UsageCall {
 public:
  using UsageCall::UsageCall;

 private:
  void run() override {
    gatehousepb::DiskUsageRequest scan;
    if (!read_request(scan)) return;
    if (++shared_.disk_scans > kMaxDiskScans) {
      --shared_.disk_scans;
      return fail(resource_exhausted("this member is already running " +
                                     std::to_string(kMaxDiskScans) +
                                     " disk usage scans; try again when one has finished"));
    }
    respond_from_background([&store = context().store, &scans = shared_.disk_scans, scan,
                             caller = lifetime().observe()]() -> Result<std::string> {
      const auto sizes = measure_disk_usage(store, scan, [&] { return !caller.expired(); });
      --scans;
      if (!sizes.ok()) return sizes.status();
      return sizes->SerializeAsString();
    });
  }
};

}  // namespace

Recorder::Options recorder_options(const MemberUsage& shared, const api::Callers& callers) {
  const auto identify = [&callers](const rpc::Metadata& metadata,
                                   const env::PeerInfo& peer) -> std::optional<std::string> {
    // Kubernetes, for one, identifies itself by certificate without enabling authentication.
    if (!callers.users().enabled()) {
      const bool by_certificate =
          etcd::credentials_of(metadata, peer).kind == etcd::Credentials::Kind::kCertificate;
      return by_certificate ? peer.certificate_common_name : "";
    }
    Result<api::Identity> who = callers.identify(metadata, peer);
    if (!who.ok()) return std::nullopt;
    return std::move(who->name);
  };
  return {.identify = identify, .audit = shared.audit.get()};
}

void add_member_service(rpc::Server& server, api::Context& context, MemberUsage& shared) {
  server.add({kService, "Top"}, [&](rpc::ServerCall& call) {
    return std::make_unique<TopCall>(call, context, shared);
  });
  server.add({kService, "DiskUsage"}, [&](rpc::ServerCall& call) {
    return std::make_unique<DiskUsageCall>(call, context, shared);
  });
}

}  // namespace gatehouse::usage
