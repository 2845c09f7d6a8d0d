#include "member/peers/statuses.h"

#include <utility>

#include "common/rpc/typed.h"
#include "proto/rpc.pb.h"

namespace gatehouse::member {

namespace {

constexpr int kNotFound = 404;
constexpr transport::FetchOptions kSoon = {.timeout_ms = 1'000,
                                           .max_body_bytes = size_t{64} * 1024};

using transport::FanOut;

Result<std::string> status_in(const transcode::Transcoder& transcoder,
                              const FanOut::Answer& answer) {
  const Result<transport::Fetched>& last = answer.fallback ? *answer.fallback : answer.fetched;
  if (!last.ok()) return last.status();
  if (last->status == kNotFound) return unavailable("has not published its client URLs");
  if (!answer.fallback) return last->body;
  Result<std::string> bytes =
      transcoder.json_to_proto(etcdserverpb::StatusResponse::default_instance(), last->body);
  GATEHOUSE_RETURN_IF_ERROR(bytes.status());
  // A client port does not check whom a request is meant for.
  etcdserverpb::StatusResponse status;
  GATEHOUSE_RETURN_IF_ERROR(rpc::parse_message(*bytes, status));
  const transport::Addressee& wanted = answer.target.addressee;
  if (status.header().cluster_id() != wanted.cluster_id ||
      (!wanted.any_member && status.header().member_id() != wanted.member_id)) {
    return unavailable("another member answers at " + last->url);
  }
  return bytes;
}

}  // namespace

PeerStatuses::PeerStatuses(env::Executor& executor, transport::ConnectionPool& pool,
                           const membership::Cluster& cluster)
    : cluster_(cluster), fan_out_(executor, pool) {}

void PeerStatuses::ask(Done done, bool any_id) {
  std::vector<FanOut::Target> targets = transport::other_members(cluster_);
  for (FanOut::Target& target : targets) target.addressee.any_member = any_id;
  const auto ask_client_urls =
      [members = cluster_.members()](
          const FanOut::Target& target,
          const transport::Fetched& first) -> std::optional<FanOut::Request> {
    const membership::Member* member = members->find(target.addressee.member_id);
    if (first.status != kNotFound || member == nullptr || member->client_urls.empty()) return {};
    return FanOut::Request{member->client_urls,
                           {.path = "/v3/maintenance/status",
                            .method = "POST",
                            .content_type = "application/json",
                            .body = "{}"},
                           kSoon};
  };
  // The page also shows members of another history.
  for (FanOut::Target& target : targets) target.addressee.history_claim.clear();
  fan_out_.ask(
      std::move(targets), {.path = "/members/status", .answers = {kNotFound}}, kSoon,
      [this, done = std::move(done)](const std::vector<FanOut::Answer>& answers) {
        std::vector<PeerStatus> statuses;
        statuses.reserve(answers.size());
        for (const FanOut::Answer& answer : answers) {
          statuses.push_back({answer.target.addressee.member_id, status_in(transcoder_, answer)});
        }
        done(std::move(statuses));
      },
      ask_client_urls);
}

}  // namespace gatehouse::member
