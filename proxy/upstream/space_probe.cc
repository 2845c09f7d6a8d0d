#include "proxy/upstream/space_probe.h"

#include <charconv>
#include <cmath>
#include <utility>

#include "etcd/access/credentials.h"
#include "etcd/client/methods.h"
#include "etcd/errors.h"
#include "etcd/usage/forwarded.h"
#include "proxy/quota/shared_brake.h"
#include "proxy/upstream/account.h"
#include "proxy/upstream/member_status.h"

namespace gatehouse::upstream {
namespace {

constexpr uint64_t kSpaceProbeTimeoutMs = 5000;

}  // namespace

std::optional<int64_t> quota_in_metrics(std::string_view page) {
  constexpr std::string_view kSample = "\netcd_server_quota_backend_bytes ";
  constexpr double kMaxBytes = 1e18;
  const size_t found = page.find(kSample);
  if (found == std::string_view::npos) return std::nullopt;
  page.remove_prefix(found + kSample.size());
  double bytes = 0;
  std::from_chars(page.data(), page.data() + page.size(), bytes);
  if (std::abs(bytes) >= 1 && std::abs(bytes) <= kMaxBytes) return static_cast<int64_t>(bytes);
  return std::nullopt;
}

rpc::CallOptions SpaceProbe::call_options(const rpc::Metadata& metadata) const {
  rpc::CallOptions options;
  options.deadline_ms = executor_.now_ms() + kSpaceProbeTimeoutMs;
  if (options_.account != nullptr) options_.account->sign(options);
  if (options.metadata.empty()) {
    for (const auto& entry : metadata) {
      if (etcd::is_credential(entry.first)) options.metadata.push_back(entry);
    }
  }
  options.metadata.emplace_back(usage::kPurpose, usage::kForProxy);
  return options;
}

void SpaceProbe::send(const rpc::Metadata& metadata) {
  if (status_) return;
  status_ = rpc::call_unary(target_, client::kStatus.path, call_options(metadata), /*request=*/"",
                            [this](const rpc::CallResult& result, std::string_view response) {
                              on_status(result.status, response);
                              status_.reset();
                            });
}

void SpaceProbe::cause_commit(const rpc::Metadata& metadata) {
  if (grant_) return;
  etcdserverpb::LeaseGrantRequest request;
  request.set_ttl(1);
  grant_ = rpc::call_unary(target_, client::kLeaseGrant.path, call_options(metadata),
                           request.SerializeAsString(),
                           [this](const rpc::CallResult&, std::string_view) { grant_.reset(); });
}

void SpaceProbe::on_status(const Status& status, std::string_view response) {
  quota::SharedBrake& brake = *options_.brake;
  const uint64_t now_ms = executor_.now_ms();
  if (etcd::errors::kPermissionDenied.matches(status)) {
    brake.on_obstacle(address_ + " gives its status only to a --user with the root role", now_ms);
  }
  const std::optional<MemberStatus> member =
      status.ok() ? read_member_status(response) : std::nullopt;
  if (!member) return;
  brake.on_report(member->database, now_ms);
  if (metrics_ || !brake.begin_quota_lookup(member->id, now_ms)) return;
  metrics_ = std::make_unique<httpio::OneRequest>(
      executor_, options_.http_dialer_for(address_), address_,
      httpio::OneRequest::Content{.path = "/metrics", .timeout_on_silence = true},
      kSpaceProbeTimeoutMs, [this, id = member->id](const Result<httpio::Response>& page) {
        on_metrics(id, page);
        metrics_.reset();
      });
}

void SpaceProbe::on_metrics(uint64_t member_id, const Result<httpio::Response>& response) {
  const std::optional<int64_t> quota =
      response.ok() ? quota_in_metrics(response->body) : std::nullopt;
  if (quota) return options_.brake->on_quota(member_id, *quota);
  const std::string why = !response.ok() ? "fails: " + response.status().message()
                          : response->status != 200
                              ? "has status " + std::to_string(response->status)
                              : "lacks it";
  options_.brake->on_obstacle(address_ + " shows its quota only in /metrics, which " + why,
                              executor_.now_ms());
}

}  // namespace gatehouse::upstream
