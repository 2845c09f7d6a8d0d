// NameCache: runs blocking name lookups for event loops, and remembers their last good answers.
//
// Every request starts a lookup, or joins the one that is running for that name, so a changed
// record is seen at once. Each lookup has its own thread, which nobody waits for: one name never
// delays another, or the end of the process. A lookup outlives the requests that wait for it, and
// its answer is kept for later ones.
//
//   the lookup                        a request with Fallback::kLastAnswer gets
//   succeeds                          its answer
//   fails                             the last good answer; without one, that error
//   takes more than kPatienceMs       the last good answer; without one, it waits
//   says NotFound                     that error, and the last good answer is forgotten
//
// Any other request gets the result of the lookup.
//
// Thread: any. An Attempt belongs to the thread of its loop.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "common/base/result.h"
#include "common/base/unique_function.h"
#include "common/loop/attempt.h"
#include "common/loop/event_loop.h"

namespace gatehouse::loop {

// For a slow or failed lookup. A former address may belong to another server by now, so a caller
// that accepts it must verify who is there.
enum class Fallback : uint8_t { kNone, kLastAnswer };

class NameCache {
 public:
  // Short enough that a peer is still dialed within the time for which a founder listens.
  static constexpr uint64_t kPatienceMs = 100;
  // Beyond this, the least recently requested name is forgotten. If all are being looked up, a
  // request for another one fails.
  static constexpr size_t kMaxNames = 1024;

  using Answer = Result<std::vector<std::string>>;
  using Done = UniqueFunction<void(Answer, bool remembered)>;
  // Blocks. Runs on several threads at once, possibly after the cache has been destroyed.
  using Source = std::function<Answer(const std::string& name)>;

  explicit NameCache(Source source);

  // `done` runs once, in a later turn of `loop`. While the lookup is running, the request does not
  // fall back until `min_wait_ms` after this call, however long ago the lookup began.
  std::unique_ptr<Attempt> find(EventLoop& loop, const std::string& name, Done done,
                                Fallback fallback = Fallback::kNone, uint64_t min_wait_ms = 0);

 private:
  struct State;
  class Request;
  const std::shared_ptr<State> state_;
};

}  // namespace gatehouse::loop
