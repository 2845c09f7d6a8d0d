#include "tests/sim/system/scheduler.h"

#include <sys/mman.h>
#include <ucontext.h>

#include <algorithm>
#include <csignal>
#include <utility>

#include "common/base/check.h"

// Null unless the program is built with AddressSanitizer, which has to know every stack. Clang has
// their headers only if its runtime package is installed.
// NOLINTBEGIN(bugprone-reserved-identifier, readability-identifier-naming)
extern "C" {
[[gnu::weak]] void __sanitizer_start_switch_fiber(void** fake_stack, const void* bottom,
                                                  size_t size);
[[gnu::weak]] void __sanitizer_finish_switch_fiber(void* fake_stack, const void** bottom,
                                                   size_t* size);
[[gnu::weak]] void __lsan_register_root_region(const void* begin, size_t size);
}
// NOLINTEND(bugprone-reserved-identifier, readability-identifier-naming)

namespace gatehouse::system_sim {
namespace {

// More rounds than this within one millisecond are a busy loop.
constexpr uint64_t kMaxRounds = 100'000;
// Timers keep the clock moving, so a deadlock shows only as a wait that does not end.
constexpr uint64_t kMaxScenarioWaitMs = 600'000;
constexpr size_t kStackBytes = size_t{1} << 20;
constexpr size_t kGuardBytes = size_t{64} << 10;

Scheduler* active_scheduler = nullptr;
// Reused across seeds, which saves the page faults.
std::vector<void*> spare_stacks;

void* take_stack() {
  if (!spare_stacks.empty()) {
    void* const stack = spare_stacks.back();
    spare_stacks.pop_back();
    return stack;
  }
  void* const stack =
      mmap(nullptr, kStackBytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
  CHECK(stack != MAP_FAILED);
  const int guarded = mprotect(stack, kGuardBytes, PROT_NONE);
  CHECK(guarded == 0);
  if (__lsan_register_root_region != nullptr) __lsan_register_root_region(stack, kStackBytes);
  return stack;
}

struct Context {
  void* registers[5] = {};  // of __builtin_setjmp()
  bool suspended = false;
  ucontext_t full{};
  const void* stack_bottom = nullptr;
  size_t stack_bytes = 0;
};

Context* previous_context = nullptr;

// Runs first on a stack after every switch to it. This is how the scenario's stack becomes known.
void finish_switch(void* fake_stack) {
  if (__sanitizer_finish_switch_fiber == nullptr) return;
  __sanitizer_finish_switch_fiber(fake_stack, &previous_context->stack_bottom,
                                  &previous_context->stack_bytes);
}

#ifdef __x86_64__
// swapcontext() makes a system call, which would take an eighth of a simulation's time.
[[noreturn, gnu::noinline]] void resume(Context& to) {
  if (!to.suspended) setcontext(&to.full);
  __builtin_longjmp(to.registers, 1);
}

[[gnu::noinline]] void jump(Context& from, Context& to) {
  from.suspended = true;
  if (__builtin_setjmp(from.registers) == 0) resume(to);
}
#else
void jump(Context& from, Context& to) { swapcontext(&from.full, &to.full); }
#endif

void switch_context(Context& from, Context& to) {
  void* fake_stack = nullptr;
  previous_context = &from;
  if (__sanitizer_start_switch_fiber != nullptr) {
    __sanitizer_start_switch_fiber(&fake_stack, to.stack_bottom, to.stack_bytes);
  }
  jump(from, to);
  finish_switch(fake_stack);
}

}  // namespace

struct Scheduler::Thread {
  uint64_t due_ms = 0;
  const std::function<uint64_t()>* poll = nullptr;  // replaces due_ms
  const void* channel = nullptr;
  HostId host = 0;
  bool frozen = false;
  bool killed = false;
  bool ended = false;
  ThreadId id = 0;
  UniqueFunction<void()> body;
  void* stack = nullptr;
  Context context;
};

Scheduler::Scheduler(env::Entropy& entropy, uint64_t now_ms)
    : entropy_(entropy),
      now_ms_(now_ms),
      scenario_(std::make_unique<Thread>()),
      running_(scenario_.get()) {
  CHECK(active_scheduler == nullptr);
  active_scheduler = this;
}

Scheduler::~Scheduler() {
  CHECK(threads_.empty());
  active_scheduler = nullptr;
}

void Scheduler::launch(HostId host, UniqueFunction<void()> body) {
  CHECK(running_ == scenario_.get());
  spawn(std::move(body));
  threads_.back()->host = host;
}

Scheduler::ThreadId Scheduler::spawn(UniqueFunction<void()> body) {
  Thread& thread = *threads_.emplace_back(std::make_unique<Thread>());
  thread.id = ++last_id_;
  thread.host = running_->host;
  thread.killed = running_->killed;
  thread.body = std::move(body);
  thread.stack = take_stack();
  thread.context.stack_bottom = thread.stack;
  thread.context.stack_bytes = kStackBytes;
  ucontext_t& context = thread.context.full;
  getcontext(&context);
  // A crash must reach the handler that names the seed.
  sigemptyset(&context.uc_sigmask);
  context.uc_stack.ss_sp = thread.stack;
  context.uc_stack.ss_size = kStackBytes;
  makecontext(&context, enter, 0);
  return thread.id;
}

void Scheduler::enter() {
  finish_switch(nullptr);
  Thread& thread = *active_scheduler->running_;
  std::exchange(thread.body, nullptr)();
  thread.ended = true;
  active_scheduler->notify(&thread);
  switch_context(thread.context, active_scheduler->scenario_->context);
}

void Scheduler::join(ThreadId id) {
  for (const auto& thread : threads_) {
    if (thread->id == id && !thread->ended) return wait(thread.get());
  }
}

void Scheduler::join_all() {
  CHECK(running_ == scenario_.get());
  while (!threads_.empty()) join(threads_.front()->id);
}

void Scheduler::wait(const void* channel, uint64_t deadline_ms) {
  Thread& self = *running_;
  self.channel = channel;
  self.due_ms = deadline_ms;
  if (&self == scenario_.get()) {
    run_until_scenario_is_due();
  } else {
    switch_context(self.context, scenario_->context);
  }
  self.channel = nullptr;
}

void Scheduler::wait_until(const std::function<uint64_t()>& due_ms) {
  CHECK(running_ != scenario_.get());
  running_->poll = &due_ms;
  wait(nullptr);
  running_->poll = nullptr;
}

void Scheduler::notify(const void* channel, bool all) {
  CHECK(channel != nullptr);
  const auto wake = [channel](Thread& thread) {
    if (thread.channel != channel) return false;
    thread.channel = nullptr;
    thread.due_ms = 0;
    return true;
  };
  for (const auto& thread : threads_) {
    if (wake(*thread) && !all) return;
  }
  wake(*scenario_);
}

void Scheduler::run_until_scenario_is_due() {
  const uint64_t limit_ms = now_ms_ + kMaxScenarioWaitMs;
  for (uint64_t rounds = 0;;) {
    const uint64_t next_ms = run_round();
    CHECK_MSG(++rounds < kMaxRounds, "a thread spins without waiting");
    if (next_ms <= now_ms_) continue;
    if (scenario_->due_ms <= now_ms_) return;
    now_ms_ = std::min(next_ms, scenario_->due_ms);
    CHECK_MSG(now_ms_ <= limit_ms, "a thread never ends its wait");
    rounds = 0;
  }
}

uint64_t Scheduler::run_round() {
  uint64_t next_ms = kNever;
  const size_t count = threads_.size();
  bool any_ended = false;
  size_t at = count == 0 ? 0 : entropy_.below(count);
  for (size_t i = 0; i < count; ++i) {
    if (++at == count) at = 0;
    Thread& thread = *threads_[at];
    if (thread.frozen) continue;
    const uint64_t due_ms = thread.poll != nullptr ? (*thread.poll)() : thread.due_ms;
    next_ms = std::min(next_ms, due_ms);
    if (due_ms > now_ms_) continue;
    ++switches_;
    running_ = &thread;
    switch_context(scenario_->context, thread.context);
    running_ = scenario_.get();
    if (thread.ended) spare_stacks.push_back(thread.stack);
    any_ended = any_ended || thread.ended;
  }
  if (any_ended) std::erase_if(threads_, [](const auto& thread) { return thread->ended; });
  return next_ms;
}

void Scheduler::freeze(HostId host, bool frozen) {
  for (const auto& thread : threads_) {
    if (thread->host == host && !thread->killed) thread->frozen = frozen;
  }
}

void Scheduler::kill(HostId host) {
  freeze(host, false);
  for (const auto& thread : threads_) {
    if (thread->host == host) thread->killed = true;
  }
}

HostId Scheduler::host() const { return running_->host; }
bool Scheduler::killed() const { return running_->killed; }

}  // namespace gatehouse::system_sim
