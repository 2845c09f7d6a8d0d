#include "member/peers/statuses.h"

#include <utility>

#include "proto/rpc.pb.h"

namespace gatehouse::member {

namespace {

constexpr int kNotFound = 404;
constexpr transport::FetchOptions kSoon = {.timeout_ms = 1'000,
                                           .max_body_bytes = size_t{64} * 1024};

}  // namespace

struct PeerStatuses::Round {
  Rounds::iterator place;
  Done done;
  std::vector<PeerStatus> answers;
  std::vector<std::unique_ptr<transport::Fetch>> asking;  // one for each answer
  size_t left = 0;
  std::unique_ptr<env::Timer> none;  // there is nobody to ask
};

PeerStatuses::PeerStatuses(env::Executor& executor, net::Dialer& dialer,
                           const membership::Cluster& cluster)
    : executor_(executor), dialer_(dialer), cluster_(cluster) {}

PeerStatuses::~PeerStatuses() = default;

void PeerStatuses::ask(Done done) {
  rounds_.push_front(std::make_unique<Round>());
  Round& round = *rounds_.front();
  round.place = rounds_.begin();
  round.done = std::move(done);
  const auto members = cluster_.members();
  for (const auto& [id, member] : members->by_id) {
    if (id != cluster_.local_id()) {
      round.answers.push_back({id, unavailable("not asked")});
    }
  }
  round.left = round.answers.size();
  round.asking.resize(round.left);
  for (size_t place = 0; place < round.answers.size(); ++place) {
    const membership::Member& member = *members->find(round.answers[place].member);
    transport::Question question;
    question.path = "/members/status";
    question.answers = {kNotFound};
    question.to = {cluster_.id(), member.id};
    round.asking[place] = transport::fetch(
        executor_, dialer_, member.peer_urls, std::move(question), kSoon,
        [this, &round, place, urls = member.client_urls](Result<transport::Fetched> answer) {
          if (answer.ok() && answer->status == kNotFound) {
            return ask_client_urls(round, place, urls);
          }
          if (!answer.ok()) return take(round, place, answer.status());
          take(round, place, std::move(answer->body));
        });
  }
  if (round.left > 0) return;
  round.none = std::make_unique<env::Timer>(executor_, [this, &round] {
    const std::unique_ptr<Round> ended = std::move(*round.place);
    rounds_.erase(ended->place);
    ended->done({});
  });
  round.none->arm(0);
}

void PeerStatuses::ask_client_urls(Round& round, size_t place, std::vector<std::string> urls) {
  if (urls.empty()) return take(round, place, unavailable("has not published its client URLs"));
  transport::Question question;
  question.path = "/v3/maintenance/status";
  question.method = "POST";
  question.content_type = "application/json";
  question.body = "{}";
  round.asking[place] =
      transport::fetch(executor_, dialer_, std::move(urls), std::move(question), kSoon,
                       [this, &round, place](Result<transport::Fetched> answer) {
                         if (!answer.ok()) return take(round, place, answer.status());
                         take(round, place,
                              transcoder_.json_to_proto(
                                  etcdserverpb::StatusResponse::default_instance(), answer->body));
                       });
}

void PeerStatuses::take(Round& round, size_t place, Result<std::string> response) {
  round.answers[place].response = std::move(response);
  if (--round.left > 0) return;
  const std::unique_ptr<Round> ended = std::move(*round.place);
  rounds_.erase(ended->place);
  ended->done(std::move(ended->answers));
}

}  // namespace gatehouse::member
