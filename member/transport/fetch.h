// Fetch: a question that any of some URLs may answer: what a member asks the others before it has a
// transport (format.md) - /members, /version, /downgrade/enabled - and what it asks the leader on
// behalf of its clients (/leases, /members/promote/…).
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "common/base/result.h"
#include "common/base/unique_function.h"
#include "common/env/executor.h"
#include "member/transport/connection_pool.h"

namespace gatehouse::transport {

// Whom a question is meant for. Another member, or one of another cluster, may have come to listen
// at the same URL: its answers count as none. 0: whoever it is.
struct Addressee {
  uint64_t cluster_id = 0;
  uint64_t member_id = 0;
  // NOLINTNEXTLINE(readability-redundant-member-init): initializers of the aggregate omit it.
  std::string history_claim = {};  // the sender's, which a member of another history refuses
  bool any_member = false;         // the peer need not have `member_id`
};

struct Question {
  std::string path;
  std::string method = "GET";
  std::string content_type;
  std::string authorization = {};  // the caller's, where the answer depends on it
  std::string body;
  // Beside 200: statuses that answer the question, and are no reason to ask the next URL.
  std::vector<int> answers = {};
  Addressee to = {};
};

struct Fetched {
  std::string url;     // who answered
  int status = 200;
  uint64_t cluster_id = 0;  // as it says; 0 where it does not
  std::string body;
};

struct FetchOptions {
  uint64_t timeout_ms = 1'000;  // for each URL, as etcd's when it starts
  // Longer answers count as none: no cluster has so many members.
  size_t max_body_bytes = 4 * 1024 * 1024;
  // Take only an answer that names its cluster.
  bool needs_cluster_id = false;
};

class Fetch {
 public:
  virtual ~Fetch() = default;
};

// Asks one URL after another until one answers, beginning with those that have an open connection.
// `done` runs once, in a later turn, unless the Fetch is destroyed first, which may be inside
// `done`. Unavailable if none answered; the text says why the last one did not. Several Fetches may
// run at once; the executor and the pool outlive them.
std::unique_ptr<Fetch> fetch(env::Executor& executor, ConnectionPool& pool,
                             std::vector<std::string> urls, Question question,
                             const FetchOptions& options,
                             UniqueFunction<void(Result<Fetched>)> done);

// A GET.
inline std::unique_ptr<Fetch> fetch(env::Executor& executor, ConnectionPool& pool,
                                    std::vector<std::string> urls, std::string path,
                                    const FetchOptions& options,
                                    UniqueFunction<void(Result<Fetched>)> done) {
  return fetch(executor, pool, std::move(urls), Question{.path = std::move(path)}, options,
               std::move(done));
}

}  // namespace gatehouse::transport
