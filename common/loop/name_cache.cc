#include "common/loop/name_cache.h"

#include <pthread.h>

#include <algorithm>
#include <csignal>
#include <map>
#include <optional>
#include <system_error>
#include <utility>

#include "common/base/mutex.h"
#include "common/base/thread_name.h"

namespace gatehouse::loop {
namespace {

Status start_detached_thread(UniqueFunction<void()> work) {
  constexpr size_t kStackBytes = size_t{1} << 20;
  pthread_attr_t attributes;
  pthread_attr_init(&attributes);
  pthread_attr_setdetachstate(&attributes, PTHREAD_CREATE_DETACHED);
  pthread_attr_setstacksize(&attributes, kStackBytes);
  // Signals belong to the threads that wait for them.
  sigset_t signals;
  sigfillset(&signals);
  pthread_attr_setsigmask_np(&attributes, &signals);
  auto* const task = new UniqueFunction<void()>(std::move(work));
  pthread_t thread{};
  const int error = pthread_create(
      &thread, &attributes,
      [](void* data) -> void* {
        const std::unique_ptr<UniqueFunction<void()>> owned(
            static_cast<UniqueFunction<void()>*>(data));
        (*owned)();
        return nullptr;
      },
      task);
  pthread_attr_destroy(&attributes);
  if (error == 0) return Status();
  delete task;
  return unavailable("cannot start a thread: " + std::system_category().message(error));
}

}  // namespace

struct NameCache::State : std::enable_shared_from_this<State> {
  struct Waiter {
    EventLoop& loop;
    std::weak_ptr<Request*> request;  // locked only on the loop's thread
    Fallback fallback;
  };
  struct Entry {
    std::vector<std::string> last_good;
    std::optional<uint64_t> running_since_ms;
    uint64_t last_use = 0;
    std::map<const Request*, Waiter> waiters;
  };

  explicit State(Source lookup) : source(std::move(lookup)) {}

  // Null if there is no room for another name.
  Entry* entry_of(const std::string& name) REQUIRES(mutex) {
    if (!entries.contains(name) && entries.size() == kMaxNames) {
      const auto oldest = std::ranges::min_element(entries, {}, [](const auto& pair) {
        return pair.second.running_since_ms ? UINT64_MAX : pair.second.last_use;
      });
      if (oldest->second.running_since_ms) return nullptr;
      entries.erase(oldest);
    }
    Entry& entry = entries[name];
    entry.last_use = ++uses;
    return &entry;
  }

  Status ensure_running(const std::string& name, Entry& entry, uint64_t now_ms) REQUIRES(mutex) {
    if (entry.running_since_ms) return Status();
    GATEHOUSE_RETURN_IF_ERROR(
        start_detached_thread([self = shared_from_this(), name] { self->look_up(name); }));
    entry.running_since_ms = now_ms;
    return Status();
  }

  void look_up(const std::string& name);

  const Source source;
  Mutex mutex;
  std::map<std::string, Entry> entries GUARDED_BY(mutex);
  uint64_t uses GUARDED_BY(mutex) = 0;
};

class NameCache::Request final : public Attempt {
 public:
  Request(EventLoop& loop, std::shared_ptr<State> state, std::string name, Done done,
          Fallback fallback, uint64_t min_wait_ms)
      : state_(std::move(state)),
        name_(std::move(name)),
        done_(std::move(done)),
        timer_(loop, [this] { finish(fallback_, /*remembered=*/fallback_.ok()); }) {
    const MutexLock lock(state_->mutex);
    State::Entry* const entry = state_->entry_of(name_);
    if (entry == nullptr) {
      timer_.arm(0);
      return;
    }
    if (fallback == Fallback::kLastAnswer && !entry->last_good.empty())
      fallback_ = entry->last_good;
    const uint64_t now_ms = loop.now_ms();
    if (const Status running = state_->ensure_running(name_, *entry, now_ms); !running.ok()) {
      if (!fallback_.ok()) fallback_ = running;
      timer_.arm(0);
      return;
    }
    entry->waiters.emplace(this, State::Waiter{loop, self_, fallback});
    if (!fallback_.ok()) return;
    const uint64_t due_ms = *entry->running_since_ms + kPatienceMs;
    timer_.arm(std::max(due_ms, now_ms + min_wait_ms) - now_ms);
  }

  // After this, no thread refers to the loop.
  ~Request() override {
    const MutexLock lock(state_->mutex);
    const auto found = state_->entries.find(name_);
    if (found != state_->entries.end()) found->second.waiters.erase(this);
  }

  void finish(Answer answer, bool remembered) {
    timer_.cancel();
    if (done_) std::exchange(done_, nullptr)(std::move(answer), remembered);
  }

 private:
  const std::shared_ptr<State> state_;
  const std::string name_;
  Done done_;
  Answer fallback_ = unavailable("too many lookups are in progress");
  env::Timer timer_;  // delivers fallback_
  const std::shared_ptr<Request*> self_ = std::make_shared<Request*>(this);
};

void NameCache::State::look_up(const std::string& name) {
  name_this_thread("lookup");
  const Answer found = source(name);
  const MutexLock lock(mutex);
  Entry& entry = entries.at(name);
  entry.running_since_ms.reset();
  if (found.ok()) entry.last_good = *found;
  if (found.status().code() == StatusCode::kNotFound) entry.last_good.clear();
  for (const auto& [_, waiter] : std::exchange(entry.waiters, {})) {
    const bool remembered =
        !found.ok() && waiter.fallback == Fallback::kLastAnswer && !entry.last_good.empty();
    const Answer answer = remembered ? Answer(entry.last_good) : found;
    waiter.loop.post([weak = waiter.request, answer, remembered] {
      if (const std::shared_ptr<Request*> request = weak.lock()) {
        (*request)->finish(answer, remembered);
      }
    });
  }
}

NameCache::NameCache(Source source) : state_(std::make_shared<State>(std::move(source))) {}

std::unique_ptr<Attempt> NameCache::find(EventLoop& loop, const std::string& name, Done done,
                                         Fallback fallback, uint64_t min_wait_ms) {
  return std::make_unique<Request>(loop, state_, name, std::move(done), fallback, min_wait_ms);
}

}  // namespace gatehouse::loop
