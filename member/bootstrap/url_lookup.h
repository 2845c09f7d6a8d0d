// The lookups behind a comparison of peer URLs (membership/url_comparison.h). A new host's name may
// reach DNS after its member has started, so a mismatch is not final while a lookup fails.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "common/base/result.h"
#include "common/log/log.h"
#include "common/loop/attempt.h"
#include "common/loop/event_loop.h"
#include "member/membership/url_comparison.h"

namespace gatehouse::member {

inline constexpr uint64_t kNamePatienceMs = 30'000;  // as in etcd

using CompareUrls = std::function<Status(const membership::Resolve&)>;

// Returns the result of `compare`. While both it and one of its lookups fail, it is repeated every
// second for `patience_ms`, after reporting that lookup's error. Blocks.
Status compare_when_resolved(const CompareUrls& compare,
                             const std::function<void(const std::string& error)>& report,
                             uint64_t patience_ms = kNamePatienceMs);
Status compare_when_resolved(const CompareUrls& compare, const log::Logger& logger);

// The same comparison for a caller that polls on an event loop. No answer is kept between calls.
class AliasFinder {
 public:
  using Urls = std::vector<std::string>;
  using Done = UniqueFunction<void(const Result<Urls>&)>;

  explicit AliasFinder(loop::EventLoop& loop, uint64_t patience_ms = kNamePatienceMs)
      : loop_(loop), patience_ms_(patience_ms) {}

  // In a later turn, `done` gets the `candidates` that are the same as one of `own`. If there is
  // none and a lookup has failed, it gets that error, until this has lasted for `patience_ms`.
  void find(Urls own, Urls candidates, Done done);
  void cancel();

 private:
  Urls aliases(const membership::Resolve& resolve) const;
  void look_up(const std::string& url);
  void finish();

  loop::EventLoop& loop_;
  const uint64_t patience_ms_;
  std::optional<uint64_t> deadline_ms_;
  Urls own_;
  Urls candidates_;
  Done done_;
  std::map<std::string, std::unique_ptr<loop::Attempt>> lookups_;  // by URL
  std::map<std::string, Urls> resolved_;
  Status failure_;
  env::Timer timer_{loop_, [this] { finish(); }};
};

}  // namespace gatehouse::member
