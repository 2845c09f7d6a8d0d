#include "proxy/upgrade/predecessor.h"

#include <fcntl.h>
#include <unistd.h>

#include <chrono>
#include <cstdlib>
#include <thread>

namespace gatehouse::upgrade {
namespace {

constexpr std::chrono::milliseconds kCatchUpPoll{20};

Status abandoned() { return unavailable("the old process has abandoned the upgrade"); }

}  // namespace

Status Predecessor::catch_up(const std::function<std::set<std::string>()>& lacking) {
  std::set<std::string> excused;
  for (;;) {
    const std::optional<Message> message = channel_.wait();
    if (!message) return abandoned();
    if (message->verb == kStart) break;
    if (message->verb == kLacks) excused.insert(message->text);
  }
  std::string reported;
  for (;;) {
    std::string awaited;
    for (const std::string& item : lacking()) {
      if (!excused.contains(item)) awaited.append(awaited.empty() ? "" : ", ").append(item);
    }
    if (awaited.empty()) return Status();
    if (std::exchange(reported, awaited) != awaited) {
      channel_.send(kProgress, "waiting for " + awaited);
    }
    std::this_thread::sleep_for(kCatchUpPoll);
    if (!channel_.receive() && channel_.closed()) return abandoned();
  }
}

Result<std::string> Predecessor::take_over() {
  channel_.send(kReady);
  while (const std::optional<Message> message = channel_.wait()) {
    if (message->verb == kLogins) logins_ = message->text;
    if (message->verb == kCommit) return message->text;
  }
  return abandoned();
}

void Predecessor::report_serving() { channel_.send(kServing, std::to_string(getpid())); }

Status Inheritance::load() {
  const char* const variable = std::getenv(kSocketsVariable);
  if (variable == nullptr) return sockets.inherit_from_systemd();
  const std::string origins = variable;
  unsetenv(kSocketsVariable);
  if (fcntl(kChannelFd, F_SETFD, FD_CLOEXEC) != 0) {
    return invalid_argument(kSocketsVariable + std::string(" is for internal use; unset it"));
  }
  predecessor.emplace(UniqueFd(kChannelFd));
  int fd = kChannelFd;
  for (const char origin : origins) {
    GATEHOUSE_RETURN_IF_ERROR(sockets.inherit(++fd, loop::ListeningSockets::Origin{origin}));
  }
  return Status();
}

}  // namespace gatehouse::upgrade
