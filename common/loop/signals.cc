#include "common/loop/signals.h"

#include <unistd.h>

#include <csignal>
#include <memory>
#include <utility>

#include "common/base/thread_name.h"
#include "common/loop/internals.h"

namespace gatehouse::loop {

struct SignalWatcher::Shared {
  UniqueFunction<void(int)> callback;
};

struct SignalWatcher::Handle {
  uv_signal_t signal;
  struct sigaction former;
  std::shared_ptr<Shared> shared;  // also keeps the callback through its own call
};

SignalWatcher::SignalWatcher(EventLoop& loop, const std::vector<int>& signals,
                             UniqueFunction<void(int)> callback) {
  const auto shared = std::make_shared<Shared>();
  shared->callback = std::move(callback);
  for (const int number : signals) {
    auto* handle = new Handle;
    handle->shared = shared;
    handle->signal.data = handle;
    sigaction(number, nullptr, &handle->former);
    check_uv(uv_signal_init(uv_loop_of(loop), &handle->signal), "uv_signal_init");
    check_uv(uv_signal_start(
                 &handle->signal,
                 [](uv_signal_t* signal, int signal_number) {
                   auto* self = static_cast<Handle*>(signal->data);
                   const std::shared_ptr<Shared> alive = self->shared;
                   alive->callback(signal_number);
                 },
                 number),
             "uv_signal_start");
    handles_.push_back(handle);
  }
}

SignalWatcher::~SignalWatcher() {
  for (Handle* handle : handles_) {
    const int number = handle->signal.signum;
    uv_signal_stop(&handle->signal);
    // After a signal's last watcher, libuv installs the default action instead of the former one.
    struct sigaction now {};
    sigaction(number, nullptr, &now);
    if (now.sa_handler == SIG_DFL) sigaction(number, &handle->former, nullptr);
    handle->shared = nullptr;
    uv_close(reinterpret_cast<uv_handle_t*>(&handle->signal),
             [](uv_handle_t* closed) { delete static_cast<Handle*>(closed->data); });
  }
}

StopSignals::StopSignals(const std::vector<int>& others, Handler on_other)
    : stop_watcher_(loop_, {SIGTERM, SIGINT}, [this](int signal) { on_stop_signal(signal); }),
      other_watcher_(loop_, others, std::move(on_other)),
      thread_([this] {
        name_this_thread("signals");
        loop_.run();
      }) {}

StopSignals::~StopSignals() {
  loop_.stop();
  thread_.join();
}

void StopSignals::run_phase(EventLoop& loop, const std::function<void()>& body, Handler on_stop) {
  on_stop_ = std::move(on_stop);
  {
    const MutexLock lock(mutex_);
    phase_loop_ = &loop;
  }
  body();
  {
    const MutexLock lock(mutex_);
    phase_loop_ = nullptr;
  }
  deliver_pending();
  on_stop_ = nullptr;
}

void StopSignals::on_stop_signal(int signal) {
  const MutexLock lock(mutex_);
  if (phase_loop_ == nullptr) {
    std::signal(signal, SIG_DFL);
    std::raise(signal);
    ::_exit(128 + signal);  // process 1 is exempt from the default action
  }
  pending_.push_back(signal);
  phase_loop_->post([this] { deliver_pending(); });
}

void StopSignals::deliver_pending() {
  std::vector<int> signals;
  {
    const MutexLock lock(mutex_);
    signals.swap(pending_);
  }
  for (const int signal : signals) on_stop_(signal);
}

}  // namespace gatehouse::loop
