#include "member/autopilot/poll.h"

#include <utility>

#include "member/transport/peer_port.h"

namespace gatehouse::autopilot {

namespace {

constexpr int kHttpNotFound = 404;

using transport::FanOut;

Status decode_answer(const FanOut::Answer& raw, Poll::Answer& answer) {
  if (!raw.fetched.ok()) return raw.fetched.status();
  answer.cluster_id = raw.fetched->cluster_id;
  answer.unmanaged = raw.fetched->status == kHttpNotFound;
  if (!answer.unmanaged && !answer.response.ParseFromString(raw.fetched->body)) {
    answer.response.Clear();
    return unavailable("the response is not that of a peer port");
  }
  if (!raw.fallback) return Status();
  const Result<transport::Fetched>& list = *raw.fallback;
  if (!list.ok()) return list.status().with_context("not a peer URL?");
  answer.cluster_id = list->cluster_id;
  answer.response.set_members(list->body);
  return Status();
}

}  // namespace

Poll::Poll(env::Executor& executor, transport::ConnectionPool& pool, uint64_t timeout_ms)
    : timeout_ms_(timeout_ms), fan_out_(executor, pool) {}

void Poll::start(std::vector<Target> targets, const autopilotpb::Request& request, Done done) {
  const auto list_members = [this, wanted = request.list_members()](
                                const Target&,
                                const transport::Fetched& first) -> std::optional<FanOut::Request> {
    if (!wanted || first.status != kHttpNotFound) return {};
    return FanOut::Request{
        {first.url}, {.path = "/members"}, {.timeout_ms = timeout_ms_, .needs_cluster_id = true}};
  };
  fan_out_.ask(
      std::move(targets),
      {.path = std::string(transport::kAutopilotPath),
       .method = "POST",
       .content_type = "application/protobuf",
       .body = request.SerializeAsString(),
       .answers = {kHttpNotFound}},
      {.timeout_ms = timeout_ms_},
      [done = std::move(done)](const std::vector<FanOut::Answer>& all) mutable {
        std::vector<Answer> answers;
        for (const FanOut::Answer& raw : all) {
          Answer& answer = answers.emplace_back();
          answer.target = raw.target;
          answer.status = decode_answer(raw, answer);
        }
        done(std::move(answers));
      },
      list_members);
}

}  // namespace gatehouse::autopilot
