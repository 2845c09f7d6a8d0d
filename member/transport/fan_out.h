// FanOut: sends one question to several peers concurrently and collects the answers.
//
// Thread: that of its executor.
#pragma once

#include <list>
#include <optional>
#include <string>
#include <vector>

#include "member/transport/fetch.h"

namespace gatehouse::membership {
class Cluster;
}

namespace gatehouse::transport {

class FanOut {
 public:
  struct Target {
    std::vector<std::string> urls;  // tried in order
    Addressee addressee = {};       // replaces Question::to
  };
  struct Answer {
    Target target;
    Result<Fetched> fetched;
    std::optional<Result<Fetched>> fallback;  // set if a second request was sent
  };
  struct Request {
    std::vector<std::string> urls;
    Question question;
    FetchOptions options;
  };
  using Done = UniqueFunction<void(std::vector<Answer>)>;
  // Sees each successful first answer as it arrives, and may return a second request, typically for
  // a peer that does not serve the first path. Must not destroy the FanOut.
  using Fallback = UniqueFunction<std::optional<Request>(const Target&, const Fetched&)>;

  // Both arguments outlive it.
  FanOut(env::Executor& executor, ConnectionPool& pool);
  ~FanOut();  // cancels all rounds without calling back

  // Starts a round; rounds may overlap. `done` runs once, in a later turn even without targets,
  // when every target has answered, failed or timed out. The answers are in the order of `targets`.
  // `done` may start another round or destroy the FanOut.
  void ask(std::vector<Target> targets, Question question, const FetchOptions& options, Done done,
           Fallback fallback = nullptr);

 private:
  struct Round;

  void send(Round& round, size_t index, Request request);

  env::Executor& executor_;
  ConnectionPool& pool_;
  std::list<Round> rounds_;
};

// The peer URLs of all members except the local one, including learners, in the order of their IDs.
std::vector<FanOut::Target> other_members(const membership::Cluster& cluster);

}  // namespace gatehouse::transport
