#include "member/usage/cluster_traffic.h"

#include <memory>
#include <utility>

#include "common/base/hex.h"
#include "etcd/usage/report.h"

namespace gatehouse::usage {
namespace {

constexpr int kNoSuchPeerPath = 404;
constexpr transport::FetchOptions kTrafficFetch = {.timeout_ms = 2000};

Result<std::string> traffic_in(Result<transport::Fetched> answer) {
  if (!answer.ok()) return answer.status();
  if (answer->status == kNoSuchPeerPath) {
    return unavailable("it runs etcd, which does not count traffic");
  }
  return std::move(answer->body);
}

}  // namespace

void ClusterTraffic::collect(const std::string& request, Done done) {
  fan_out_.ask(transport::other_members(cluster_),
               {.path = "/members/traffic",
                .method = "POST",
                .content_type = "application/protobuf",
                .body = request,
                .answers = {kNoSuchPeerPath}},
               kTrafficFetch,
               [members = cluster_.members(),
                done = std::move(done)](std::vector<transport::FanOut::Answer> answers) {
                 std::vector<Report> reports;
                 for (auto& answer : answers) {
                   const uint64_t id = answer.target.addressee.member_id;
                   const membership::Member* member = members->find(id);
                   const bool has_name = member != nullptr && !member->name.empty();
                   reports.push_back({has_name ? member->name : to_hex(id),
                                      traffic_in(std::move(answer.fetched))});
                 }
                 done(std::move(reports));
               });
}

void answer_peer(const Meter& meter, env::Executor& executor, env::BackgroundPool& background,
                 const std::string& request, transport::PeerPortHooks::Reply reply) {
  gatehousepb::TopRequest top;
  if (!top.ParseFromString(request) || !normalize(top).ok()) {
    return reply({.status = 400, .body = "invalid request\n"});
  }
  const auto body = std::make_shared<std::string>();
  background.run(
      executor,
      [&meter, top, body, now_ms = executor.now_ms()] {
        *body = meter.report(now_ms, top).SerializeAsString();
      },
      [body, send = std::make_shared<transport::PeerPortHooks::Reply>(std::move(reply))] {
        (*send)({.content_type = "application/protobuf", .body = std::move(*body)});
      });
}

}  // namespace gatehouse::usage
