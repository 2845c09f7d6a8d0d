#include "proxy/upstream/retry.h"

#include <gtest/gtest.h>

#include <vector>

#include "etcd/errors.h"
#include "proto/rpc.pb.h"

namespace gatehouse::upstream {
namespace {

TEST(DecideRetry, RepeatsOnlyWhatCannotTakeEffectTwice) {
  using rpc::Executed;
  struct Case {
    const char* what;
    rpc::CallResult result;
    RetryFacts facts;
    bool may_hold;
    Retry retry;
  };
  const rpc::CallResult unsent = {unavailable("refused"), {}, Executed::kNo};
  const rpc::CallResult lost = {unavailable("reset"), {}, Executed::kMaybe};
  const rpc::CallResult goaway = {unavailable("GOAWAY"), {}, Executed::kNo, true};
  const rpc::CallResult learner = {etcd::errors::kNotForLearner.status(), {}, Executed::kYes};
  const rpc::CallResult token = {etcd::errors::kInvalidToken.status(), {}, Executed::kYes};
  const std::vector<Case> cases = {
      {"an unsent write", unsent, {}, true, Retry::kWithinBudget},
      {"a lost write", lost, {}, false, Retry::kNone},
      {"a lost read", lost, {.idempotent = true}, true, Retry::kWithinBudget},
      {"a read that was partly answered",
       lost,
       {.replayable = false, .idempotent = true},
       false,
       Retry::kNone},
      {"a read whose headers have passed",
       lost,
       {.headers_passed = true, .idempotent = true},
       false,
       Retry::kNone},
      {"the last attempt", unsent, {.attempts_left = false}, true, Retry::kNone},
      {"no connection", unsent, {.endpoint_was_absent = true}, true, Retry::kElsewhere},
      {"a read on a lost connection",
       lost,
       {.idempotent = true, .endpoint_was_absent = true},
       true,
       Retry::kWithinBudget},
      {"an orderly close", goaway, {}, true, Retry::kAnywhere},
      {"another error",
       {internal_error("disk"), {}, Executed::kYes},
       {.idempotent = true},
       false,
       Retry::kNone},
      {"a learner", learner, {}, true, Retry::kWithinBudget},
      {"only learners", learner, {.other_may_vote = false}, false, Retry::kNone},
      {"a new simple token",
       token,
       {.headers_passed = true, .simple_etcd_token = true},
       false,
       Retry::kAtUsableMember},
      {"a simple token on an established stream",
       token,
       {.replayable = false, .simple_etcd_token = true},
       false,
       Retry::kNone},
      {"another token", token, {}, false, Retry::kNone},
  };
  for (const Case& each : cases) {
    const RetryDecision decision = decide_retry(each.result, each.facts);
    EXPECT_EQ(decision.may_hold, each.may_hold) << each.what;
    EXPECT_EQ(decision.retry, each.retry) << each.what;
  }
  EXPECT_EQ(decide_retry(learner, {}).result.executed, Executed::kNo);
  EXPECT_EQ(decide_retry(learner, {.other_may_vote = false}).result.status.code(),
            learner.status.code());
}

TEST(RetryWatch, OnlyIfEtcdMayHaveRefusedANewSimpleToken) {
  const auto retried = [](const char* reason, const RetryFacts& facts) {
    etcdserverpb::WatchResponse response;
    response.set_created(true);
    response.set_cancel_reason(reason);
    return should_retry_watch(response.SerializeAsString(), facts);
  };
  const RetryFacts simple{.simple_etcd_token = true};
  EXPECT_TRUE(retried("etcdserver: invalid auth token", simple));
  EXPECT_TRUE(retried("etcdserver: permission denied", simple));
  EXPECT_FALSE(retried("", simple));
  EXPECT_FALSE(retried("mvcc: watcher range is empty", simple));
  EXPECT_FALSE(retried("etcdserver: invalid auth token", {}));
}

TEST(EndingOf, OnlyAnAnswerOrAnAbandonedCallShowsTheLoad) {
  using enum queue::Ending;
  using rpc::Executed;
  struct Case {
    Status status;
    Executed executed;
    bool complete;
    queue::Ending expected;
  };
  const Status late(StatusCode::kDeadlineExceeded, "late");
  for (const Case& c : {
           Case{Status(), Executed::kYes, false, kAnswered},
           Case{etcd::errors::kCompacted.status(), Executed::kYes, false, kFailed},
           Case{late, Executed::kMaybe, true, kAnswered},
           Case{late, Executed::kMaybe, false, kAbandoned},
           Case{etcd::errors::kTimedOut.status(), Executed::kYes, false, kAbandoned},
           Case{late, Executed::kNo, false, kOther},
           Case{etcd::errors::kTooManyRequests.status(), Executed::kYes, false, kOther},
           Case{unavailable("reset"), Executed::kMaybe, false, kOther},
       }) {
    const rpc::CallResult result{c.status, {}, c.executed};
    EXPECT_EQ(ending_of(&result, c.complete), c.expected) << c.status.to_string();
  }
  EXPECT_EQ(ending_of(nullptr, /*complete=*/false), kAbandoned);
  EXPECT_EQ(ending_of(nullptr, /*complete=*/true), kAnswered);
}

}  // namespace
}  // namespace gatehouse::upstream
