// Commands that take virtual time, and end as the test says.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "common/env/command_runner.h"
#include "common/env/executor.h"

namespace gatehouse::agent::testing {

class FakeCommands final : public env::CommandRunner {
 public:
  static constexpr uint64_t kTakesMs = 10;

  explicit FakeCommands(env::Executor& executor) : executor_(executor) {}

  std::unique_ptr<env::RunningCommand> run(const std::vector<std::string>& words, uint64_t,
                                           Done done) override {
    std::string& line = started.emplace_back();
    for (const std::string& word : words) line.append(line.empty() ? "" : " ").append(word);
    return std::make_unique<Running>(executor_, outcomes[words.front()], std::move(done));
  }

  std::map<std::string, Status> outcomes;  // by program; others succeed
  std::vector<std::string> started;

 private:
  struct Running final : env::RunningCommand {
    Running(env::Executor& executor, const Status& outcome, Done done)
        : timer(executor, [outcome, done = std::move(done)]() mutable { done(outcome); }) {
      timer.arm(kTakesMs);
    }
    env::Timer timer;
  };

  env::Executor& executor_;
};

}  // namespace gatehouse::agent::testing
