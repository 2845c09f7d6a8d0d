#include "member/transport/fan_out.h"

#include <memory>
#include <utility>

#include "common/base/check.h"
#include "member/membership/cluster.h"

namespace gatehouse::transport {

struct FanOut::Round {
  Done done;
  Fallback fallback;
  std::vector<Answer> answers;
  std::vector<std::unique_ptr<Fetch>> fetches;
  size_t pending = 0;
  std::optional<env::Timer> finish;
};

FanOut::FanOut(env::Executor& executor, ConnectionPool& pool) : executor_(executor), pool_(pool) {}

FanOut::~FanOut() = default;

void FanOut::ask(std::vector<Target> targets, Question question, const FetchOptions& options,
                 Done done, Fallback fallback) {
  const auto round = rounds_.emplace(rounds_.end());
  round->done = std::move(done);
  round->fallback = std::move(fallback);
  round->finish.emplace(executor_, [this, round] {
    CHECK(round->pending == 0);
    Done report = std::move(round->done);
    std::vector<Answer> answers = std::move(round->answers);
    rounds_.erase(round);
    report(std::move(answers));
  });
  for (Target& target : targets) {
    question.to = target.addressee;
    send(*round, round->answers.size(), {target.urls, question, options});
    round->answers.push_back({std::move(target), unavailable("no answer yet")});
  }
  if (targets.empty()) round->finish->arm(0);
}

void FanOut::send(Round& round, size_t index, Request request) {
  const auto on_answer = [this, &round, index](Result<Fetched> fetched) {
    Answer& answer = round.answers[index];
    if (answer.fetched.ok()) {  // so this is the second answer
      answer.fallback.emplace(std::move(fetched));
    } else {
      answer.fetched = std::move(fetched);
      if (answer.fetched.ok() && round.fallback) {
        std::optional<Request> second = round.fallback(answer.target, *answer.fetched);
        if (second) send(round, index, std::move(*second));
      }
    }
    if (--round.pending == 0) round.finish->arm(0);
  };
  ++round.pending;
  round.fetches.push_back(fetch(executor_, pool_, std::move(request.urls),
                                std::move(request.question), request.options, on_answer));
}

std::vector<FanOut::Target> other_members(const membership::Cluster& cluster) {
  std::vector<FanOut::Target> targets;
  const auto members = cluster.members();
  for (const auto& [id, member] : members->by_id) {
    if (id == cluster.local_id()) continue;
    targets.push_back({member.peer_urls, {cluster.id(), id, cluster.history_claim(id)}});
  }
  return targets;
}

}  // namespace gatehouse::transport
