// A NameDialer whose DNS a test edits. The servers' host names stand in for IP addresses.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "common/env/executor.h"
#include "common/net/dialer.h"

namespace gatehouse::upstream::testing {

class FakeNames final : public net::NameDialer {
 public:
  FakeNames(env::Executor& executor, net::Dialer& network)
      : executor_(executor), network_(network) {}

  std::unique_ptr<net::Dial> dial(const std::string& address, Done done) override {
    return network_.dial(address, std::move(done));
  }

  std::unique_ptr<net::Dial> resolve(const std::string& address, Resolved done) override {
    ++lookups;
    return later(lookup_ms, [this, address, done = std::move(done)]() mutable {
      if (!records.contains(address)) return done(unavailable("lookup: no such host"));
      done(records.at(address));
    });
  }

  std::unique_ptr<net::Dial> dial_at(const std::string& /*address*/, const Result<std::string>& ip,
                                     Done done) override {
    if (!ip.ok()) {
      return later(0, [why = ip.status(), done = std::move(done)]() mutable { done(why); });
    }
    if (ip->empty()) return std::make_unique<net::Dial>();
    ++dials[*ip];
    return dial(owners.contains(*ip) ? owners.at(*ip) : *ip + ":1", std::move(done));
  }

  std::map<std::string, std::vector<std::string>> records;  // other lookups fail
  std::map<std::string, std::string> owners;                // by IP address; "m1" leads to "m1:1"
  uint64_t lookup_ms = 0;
  int lookups = 0;
  std::map<std::string, int> dials;

 private:
  struct Later final : net::Dial {
    Later(env::Executor& executor, UniqueFunction<void()> task)
        : timer(executor, std::move(task)) {}
    env::Timer timer;
  };

  std::unique_ptr<net::Dial> later(uint64_t ms, UniqueFunction<void()> task) {
    auto attempt = std::make_unique<Later>(executor_, std::move(task));
    attempt->timer.arm(ms);
    return attempt;
  }

  env::Executor& executor_;
  net::Dialer& network_;
};

}  // namespace gatehouse::upstream::testing
