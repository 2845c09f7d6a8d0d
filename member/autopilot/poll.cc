#include "member/autopilot/poll.h"

#include <utility>

#include "common/base/check.h"
#include "member/transport/peer_port.h"

namespace gatehouse::autopilot {

namespace {

constexpr int kHttpNotFound = 404;

}  // namespace

Poll::Poll(env::Executor& executor, net::Dialer& dialer, uint64_t timeout_ms)
    : executor_(executor), dialer_(dialer), timeout_ms_(timeout_ms), done_timer_(executor, [this] {
        fetches_.clear();
        std::exchange(done_, nullptr)(std::exchange(answers_, {}));
      }) {}

void Poll::start(std::vector<Target> targets, const autopilotpb::Request& request, Done done) {
  CHECK(!done_);
  done_ = std::move(done);
  pending_ = targets.size();
  answers_.resize(pending_);
  if (targets.empty()) done_timer_.arm(0);
  for (size_t i = 0; i < targets.size(); ++i) {
    const Target& target = answers_[i].target = std::move(targets[i]);
    fetches_.push_back(transport::fetch(
        executor_, dialer_, target.urls,
        transport::Question{.path = std::string(transport::kAutopilotPath),
                            .method = "POST",
                            .content_type = "application/protobuf",
                            .body = request.SerializeAsString(),
                            .answers = {kHttpNotFound},
                            .to = target.addressee},
        {.timeout_ms = timeout_ms_},
        [this, i, list = request.list_members()](const Result<transport::Fetched>& fetched) {
          on_response(i, fetched, list);
        }));
  }
}

void Poll::on_response(size_t index, const Result<transport::Fetched>& fetched, bool list_members) {
  if (!fetched.ok()) return finish(index, fetched.status());
  Answer& answer = answers_[index];
  answer.cluster_id = fetched->cluster_id;
  answer.unmanaged = fetched->status == kHttpNotFound;
  if (!answer.unmanaged && !answer.response.ParseFromString(fetched->body)) {
    answer.response.Clear();
    return finish(index, unavailable("the response is not that of a peer port"));
  }
  if (!answer.unmanaged || !list_members) return finish(index, Status());
  fetches_.push_back(transport::fetch(executor_, dialer_, {fetched->url}, "/members",
                                      {.timeout_ms = timeout_ms_, .needs_cluster_id = true},
                                      [this, index](const Result<transport::Fetched>& list) {
                                        if (!list.ok())
                                          return finish(
                                              index, list.status().with_context("not a peer URL?"));
                                        answers_[index].cluster_id = list->cluster_id;
                                        answers_[index].response.set_members(list->body);
                                        finish(index, Status());
                                      }));
}

void Poll::finish(size_t index, Status status) {
  answers_[index].status = std::move(status);
  if (--pending_ == 0) done_timer_.arm(0);
}

}  // namespace gatehouse::autopilot
