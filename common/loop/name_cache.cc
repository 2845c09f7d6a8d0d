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
  };
  struct Entry {
    std::vector<std::string> last_good;
    std::optional<uint64_t> running_since_ms;
    bool failing = false;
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

  // Records the result of a lookup, and returns what its requests get.
  static Answer record(Entry& entry, Answer answer) {
    entry.failing = !answer.ok();
    if (answer.ok()) {
      entry.last_good = *answer;
    } else if (answer.status().code() == StatusCode::kNotFound) {
      entry.last_good.clear();
    }
    return entry.last_good.empty() ? std::move(answer) : Answer(entry.last_good);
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
          WhileSlow while_slow)
      : state_(std::move(state)),
        name_(std::move(name)),
        done_(std::move(done)),
        timer_(loop, [this] { finish(std::move(fallback_)); }) {
    const MutexLock lock(state_->mutex);
    State::Entry* const entry = state_->entry_of(name_);
    if (entry == nullptr) {
      timer_.arm(0);
      return;
    }
    const uint64_t now_ms = loop.now_ms();
    if (const Status running = state_->ensure_running(name_, *entry, now_ms); !running.ok()) {
      fallback_ = State::record(*entry, running);
      timer_.arm(0);
      return;
    }
    entry->waiters.emplace(this, State::Waiter{loop, self_});
    if (entry->last_good.empty() || (while_slow == WhileSlow::kWait && !entry->failing)) return;
    fallback_ = entry->last_good;
    const uint64_t due_ms = *entry->running_since_ms + kPatienceMs;
    timer_.arm(due_ms > now_ms ? due_ms - now_ms : 0);
  }

  // After this, no thread refers to the loop.
  ~Request() override {
    const MutexLock lock(state_->mutex);
    const auto found = state_->entries.find(name_);
    if (found != state_->entries.end()) found->second.waiters.erase(this);
  }

  void finish(Answer answer) {
    timer_.cancel();
    if (done_) std::exchange(done_, nullptr)(std::move(answer));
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
  Answer found = source(name);
  const MutexLock lock(mutex);
  Entry& entry = entries.at(name);
  entry.running_since_ms.reset();
  const Answer answer = record(entry, std::move(found));
  for (const auto& [_, waiter] : std::exchange(entry.waiters, {})) {
    waiter.loop.post([weak = waiter.request, answer] {
      if (const std::shared_ptr<Request*> request = weak.lock()) (*request)->finish(answer);
    });
  }
}

NameCache::NameCache(Source source) : state_(std::make_shared<State>(std::move(source))) {}

std::unique_ptr<Attempt> NameCache::find(EventLoop& loop, const std::string& name, Done done,
                                         WhileSlow while_slow) {
  return std::make_unique<Request>(loop, state_, name, std::move(done), while_slow);
}

NameCache::Answer NameCache::find_blocking(const std::string& name) {
  Answer answer = state_->source(name);
  const MutexLock lock(state_->mutex);
  State::Entry* const entry = state_->entry_of(name);
  return entry == nullptr ? std::move(answer) : State::record(*entry, std::move(answer));
}

}  // namespace gatehouse::loop
