#include "proxy/upgrade/upgrader.h"

#include <sys/wait.h>
#include <unistd.h>

#include <csignal>
#include <utility>

#include "proxy/upgrade/control.h"

namespace gatehouse::upgrade {

Upgrader::Upgrader(loop::EventLoop& loop, Host& host, const Inheritance& inheritance,
                   uint64_t timeout_ms, metrics::Registry& registry, log::Logger logger)
    : loop_(loop),
      host_(host),
      inheritance_(inheritance),
      timeout_ms_(timeout_ms),
      failures_(registry.counter("gatehouse_proxy_upgrade_failures_total",
                                 "Upgrades that failed and left this process serving.")),
      logger_(std::move(logger)) {}

void Upgrader::open() {
  state_ = State::kIdle;
  auto control = loop::Acceptor::listen(
      loop_, control_address(getpid()), {},
      [this](UniqueFd connection) { on_request(std::move(connection)); }, [](const Status&) {});
  if (control.ok()) {
    control_ = *std::move(control);
  } else {
    LOG_WARN(logger_, "the upgrade command is unavailable; use SIGUSR2 instead",
             {"error", control.status().message()});
  }
}

void Upgrader::close() {
  if (in_progress()) fail("the proxy is shutting down");
  control_.reset();
  state_ = State::kClosed;
}

void Upgrader::on_request(UniqueFd connection) {
  const bool allowed = may_request_upgrade(connection.get());
  Channel requester(std::move(connection));
  if (!allowed)
    return requester.send(kFailed, "permission denied; run as root or the proxy's user");
  start(std::move(requester));
}

Status Upgrader::check_can_start() const {
  if (in_progress()) return unavailable("another upgrade is in progress");
  if (state_ != State::kIdle) return unavailable("this process is shutting down");
  if (getpid() == 1) {
    return unavailable("the container would stop with process 1; replace the container instead");
  }
  return Status();
}

void Upgrader::start(std::optional<Channel> requester) {
  if (const Status refusal = check_can_start(); !refusal.ok()) {
    LOG_WARN(logger_, "refused to upgrade", {"reason", refusal.message()});
    if (requester) requester->send(kFailed, refusal.message());
    return;
  }
  requester_ = std::move(requester);
  Result<Successor> started = Successor::start(inheritance_.command_line, inheritance_.sockets);
  if (!started.ok()) return fail(started.status().message());
  successor_ = *std::move(started);
  state_ = State::kStarting;
  deadline_ms_ = loop_.now_ms() + timeout_ms_;
  report_progress("starting " + program_path() + " as process " + std::to_string(successor_->pid));
  for (const std::string& item : host_.lacking()) successor_->channel.send(kLacks, item);
  successor_->channel.send(kStart);
  timer_.arm(kPollMs);
}

void Upgrader::poll() {
  std::erase_if(killed_, [](pid_t pid) { return waitpid(pid, nullptr, WNOHANG) != 0; });
  if (in_progress()) {
    poll_upgrade();
  } else if (const auto exit = successor_ ? successor_->exited() : std::nullopt) {
    successor_.reset();
    if (!exit->clean) {
      LOG_ERROR(logger_, "the new process failed after taking over", {"error", exit->description});
      host_.on_successor_crashed();
    }
  }
  if (successor_ || !killed_.empty()) timer_.arm(kPollMs);
}

void Upgrader::poll_upgrade() {
  // Checked first, so that everything it sent before exiting is read below.
  const std::optional<Successor::Exit> exit = successor_->exited();
  while (const std::optional<Message> message = successor_->channel.receive()) {
    if (!exit || message->verb == kFailed) on_message(*message);
    if (!in_progress()) return;
  }
  if (exit) return fail("the new process " + exit->description + "; see the proxy's log");
  if (loop_.now_ms() >= deadline_ms_) {
    if (state_ == State::kCommitted) return fail("the new process hung while taking over");
    fail("the new process was not ready within --upgrade-timeout: still " + progress_);
  }
}

void Upgrader::on_message(const Message& message) {
  if (message.verb == kFailed) {
    fail("the new process cannot start: " + message.text);
  } else if (message.verb == kProgress) {
    report_progress(message.text);
  } else if (message.verb == kReady && state_ == State::kStarting) {
    state_ = State::kCommitted;
    // Nobody renews the services' lease in this state, so it has to be short.
    constexpr uint64_t kTakeOverMs = 3000;
    deadline_ms_ = loop_.now_ms() + kTakeOverMs;
    successor_->channel.send(kLogins, host_.logins());
    duties_ = host_.suspend_duties();
    successor_->channel.send(kCommit, duties_);
  } else if (message.verb == kServing && state_ == State::kCommitted) {
    finish();
  }
}

void Upgrader::report_progress(const std::string& text) {
  progress_ = text;
  LOG_INFO(logger_, "upgrading", {"step", text});
  if (requester_) requester_->send(kProgress, text);
}

void Upgrader::finish() {
  state_ = State::kReplaced;
  control_.reset();
  host_.on_replaced(successor_->pid);
  LOG_INFO(logger_, "upgrade complete; the old process is draining", {"old-pid", getpid()},
           {"new-pid", successor_->pid});
  if (requester_) requester_->send(kServing, std::to_string(successor_->pid));
  requester_.reset();
}

void Upgrader::fail(const std::string& why) {
  if (successor_) {
    kill(successor_->pid, SIGKILL);
    killed_.push_back(successor_->pid);
    successor_.reset();
  }
  if (std::exchange(state_, State::kIdle) == State::kCommitted) host_.resume_duties(duties_);
  failures_.add();
  LOG_ERROR(logger_, "upgrade failed; the old process was not replaced", {"error", why});
  if (requester_) requester_->send(kFailed, "the running proxy was not replaced: " + why);
  requester_.reset();
}

}  // namespace gatehouse::upgrade
