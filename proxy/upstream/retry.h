// Decides what becomes of a call whose attempt has failed.
//
// Pure; any thread.
#pragma once

#include <cstdint>
#include <string_view>

#include "common/rpc/client.h"
#include "proxy/queue/ticket.h"

namespace gatehouse::upstream {

struct RetryFacts {
  bool replayable = true;       // its messages are kept, and its client has seen none of the answer
  bool headers_passed = false;  // to the client
  bool idempotent = false;
  bool attempts_left = true;
  bool other_may_vote = true;        // an endpoint besides this one is not known to be a learner
  bool simple_etcd_token = false;    // it carries one, and the member is an etcd
  bool endpoint_was_absent = false;  // it is leaving, or has no connection for a call that may wait
};

enum class Retry : uint8_t {
  kNone,
  kAtUsableMember,  // only at another member that is known to serve
  kAnywhere,        // preferably at another member, but also at the same one
  kElsewhere,
  kWithinBudget,  // at another member, if the retry budget allows it
};

struct RetryDecision {
  rpc::CallResult result;  // for the client, if the call is neither held nor repeated
  bool may_hold = false;   // during an outage, it waits instead
  Retry retry = Retry::kNone;
};

RetryDecision decide_retry(rpc::CallResult result, const RetryFacts& facts);

// A watch stream refuses a token in a response instead. Whether this first response of one calls for
// Retry::kAtUsableMember.
bool should_retry_watch(std::string_view response, const RetryFacts& facts);

// What the end of an attempt tells the queue about the members' load.
// `result` is null if the client has canceled the call. `complete`: the response has arrived.
queue::Ending ending_of(const rpc::CallResult* result, bool complete);

}  // namespace gatehouse::upstream
