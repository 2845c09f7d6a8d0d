#include "member/usage/cluster_traffic.h"

#include <utility>

#include "etcd/usage/report.h"

namespace gatehouse::usage {
namespace {

constexpr int kNoSuchPeerPath = 404;
constexpr transport::FetchOptions kTrafficFetch = {.timeout_ms = 2000};

Result<std::string> traffic_in(Result<transport::Fetched> answer) {
  if (!answer.ok()) return answer.status();
  if (answer->status == kNoSuchPeerPath) {
    return unavailable("it runs etcd or an older Gatehouse, which do not count traffic");
  }
  return std::move(answer->body);
}

}  // namespace

void ClusterTraffic::collect(const std::string& request, Done done) {
  const auto round = rounds_.emplace(rounds_.end());
  round->done = std::move(done);
  const auto finish_if_complete = [this, round] {
    if (round->reports.size() < round->fetches.size()) return;
    Round complete = std::move(*round);
    rounds_.erase(round);
    complete.done(std::move(complete.reports));
  };
  const auto members = cluster_.members();
  for (const auto& [id, member] : members->by_id) {
    if (id == cluster_.local_id()) continue;
    round->fetches.push_back(transport::fetch(
        executor_, dialer_, member.peer_urls,
        {.path = "/members/traffic",
         .method = "POST",
         .content_type = "application/protobuf",
         .body = request,
         .answers = {kNoSuchPeerPath},
         .to = {cluster_.id(), id}},
        kTrafficFetch,
        [round, finish_if_complete, name = member.name.empty() ? schema::id_text(id) : member.name](
            Result<transport::Fetched> answer) {
          round->reports.push_back({name, traffic_in(std::move(answer))});
          finish_if_complete();
        }));
  }
  finish_if_complete();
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
