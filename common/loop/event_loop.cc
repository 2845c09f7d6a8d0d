#include "common/loop/event_loop.h"

#include <sys/eventfd.h>

#include <cerrno>
#include <csignal>
#include <ctime>
#include <thread>
#include <utility>

#include "common/base/check.h"
#include "common/loop/internals.h"

namespace gatehouse::loop {
namespace {

thread_local const EventLoop* running_here = nullptr;

void ignore_sigpipe() {
  static const bool once = [] {
    // libuv writes with write(2), which knows no MSG_NOSIGNAL.
    struct sigaction action {};
    action.sa_handler = SIG_IGN;
    return sigaction(SIGPIPE, &action, nullptr) == 0;
  }();
  CHECK(once);
}

template <typename Handle>
uv_handle_t* as_handle(Handle& handle) {
  return reinterpret_cast<uv_handle_t*>(&handle);
}

}  // namespace

EventLoop::EventLoop() : internals_(std::make_unique<Internals>()) {
  ignore_sigpipe();
  Internals& uv = *internals_;
  check_uv(uv_loop_init(&uv.loop), "uv_loop_init");
  uv.loop.data = this;
  // Not zeroed: only the pages that a read has reached become resident.
  uv.read_buffer = std::make_unique_for_overwrite<char[]>(Internals::kReadBufferBytes);

  uv.wake_fd.reset(eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK));
  check_uv(uv.wake_fd.valid() ? 0 : -errno, "eventfd");
  check_uv(uv_poll_init(&uv.loop, &uv.wake, uv.wake_fd.get()), "uv_poll_init");
  check_uv(uv_poll_start(&uv.wake, UV_READABLE,
                         [](uv_poll_t* handle, int /*status*/, int /*events*/) {
                           auto* loop = static_cast<EventLoop*>(handle->loop->data);
                           eventfd_t wakes = 0;
                           eventfd_read(loop->internals_->wake_fd.get(), &wakes);
                           loop->run_tasks();
                         }),
           "uv_poll_start");
  check_uv(uv_idle_init(&uv.loop, &uv.tasks_ready), "uv_idle_init");
  check_uv(uv_timer_init(&uv.loop, &uv.timer), "uv_timer_init");
  check_uv(uv_prepare_init(&uv.loop, &uv.prepare), "uv_prepare_init");
  check_uv(uv_check_init(&uv.loop, &uv.check), "uv_check_init");
  check_uv(uv_prepare_start(&uv.prepare,
                            [](uv_prepare_t* handle) {
                              auto* loop = static_cast<EventLoop*>(handle->loop->data);
                              loop->finish_turn();
                              loop->set_wake_timer();
                            }),
           "uv_prepare_start");
  check_uv(uv_check_start(&uv.check,
                          [](uv_check_t* handle) {
                            static_cast<EventLoop*>(handle->loop->data)->finish_turn();
                          }),
           "uv_check_start");
}

EventLoop::~EventLoop() {
  CHECK_MSG(running_here != this, "a loop destroyed inside run()");
  // A task may own what hands over more when it goes.
  while (true) {
    std::vector<UniqueFunction<void()>> tasks;
    {
      const MutexLock lock(mutex_);
      tasks.swap(tasks_);
      woken_ = true;
    }
    if (tasks.empty() && !has_turn_end_work()) break;
    tasks.clear();
    finish_turn();
  }
  while (wakers_ != 0) std::this_thread::yield();
  Internals& uv = *internals_;
  uv_handle_t* const own[] = {as_handle(uv.wake), as_handle(uv.tasks_ready), as_handle(uv.prepare),
                              as_handle(uv.check), as_handle(uv.timer)};
  for (uv_handle_t* handle : own) uv_close(handle, nullptr);
  uv_walk(
      &uv.loop,
      [](uv_handle_t* handle, void*) {
        CHECK_MSG(uv_is_closing(handle),
                  std::string("a handle outlives its loop: ") + uv_handle_type_name(handle->type));
      },
      nullptr);
  // Runs the close callbacks.
  uv_run(&uv.loop, UV_RUN_DEFAULT);
  check_uv(uv_loop_close(&uv.loop), "uv_loop_close");
}

void EventLoop::run() {
  CHECK_MSG(running_here == nullptr, "run() inside run()");
  running_here = this;
  runs_ = true;
  bind_to_this_thread();
  uv_run(&internals_->loop, UV_RUN_DEFAULT);
  // uv_stop() leaves the loop after the closing callbacks, which may have left turn-end work.
  finish_turn();
  unbind_from_thread();
  runs_ = false;
  running_here = nullptr;
}

void EventLoop::stop() {
  {
    const MutexLock lock(mutex_);
    stop_ = true;
    ++wakers_;
  }
  wake();
}

// Without the lock, which the woken loop takes first thing. The destructor waits for who is here.
void EventLoop::wake() {
  CHECK(eventfd_write(internals_->wake_fd.get(), 1) == 0);
  --wakers_;
}

void EventLoop::post(UniqueFunction<void()> task) {
  MutexLock lock(mutex_);
  tasks_.push_back(std::move(task));
  if (std::exchange(woken_, true)) return;
  if (runs_here()) {
    uv_idle_start(&internals_->tasks_ready, [](uv_idle_t* handle) {
      static_cast<EventLoop*>(handle->loop->data)->run_tasks();
    });
  } else {
    ++wakers_;
    lock.unlock();
    wake();
  }
}

void EventLoop::run_tasks() {
  bool stop = false;
  {
    const MutexLock lock(mutex_);
    running_.swap(tasks_);
    woken_ = false;
    stop = std::exchange(stop_, false);
  }
  uv_idle_stop(&internals_->tasks_ready);
  for (UniqueFunction<void()>& task : running_) task();
  running_.clear();
  if (stop) uv_stop(&internals_->loop);
}

void EventLoop::set_wake_timer() {
  const uint64_t due = next_timer_ms();
  if (due == wake_timer_due_ms_) return;
  wake_timer_due_ms_ = due;
  uv_timer_t* timer = &internals_->timer;
  if (due == kNever) {
    uv_timer_stop(timer);
    return;
  }
  const uint64_t now = now_ms();
  uv_timer_start(
      timer,
      [](uv_timer_t* handle) {
        auto* loop = static_cast<EventLoop*>(handle->loop->data);
        loop->wake_timer_due_ms_ = kNever;
        loop->run_due_timers();
      },
      due > now ? due - now : 0, 0);
}

uint64_t EventLoop::now_ms() const {
  // A loop that does not run keeps the time of its last turn: a timer armed now would be early.
  if (!runs_) uv_update_time(&internals_->loop);
  return uv_now(&internals_->loop);
}

uint64_t EventLoop::now_us() const {
  // The clock of uv_hrtime(), two calls nearer: a request reads it several times.
  timespec now{};
  clock_gettime(CLOCK_MONOTONIC, &now);
  return static_cast<uint64_t>(now.tv_sec) * 1'000'000 + static_cast<uint64_t>(now.tv_nsec) / 1'000;
}

bool EventLoop::runs_here() const { return running_here == this; }

}  // namespace gatehouse::loop
