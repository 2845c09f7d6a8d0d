// Channel: the messages of an upgrade, over a Unix stream socket. The two ends are different
// releases, so the protocol may only grow, and unknown verbs are ignored.
//
//   message = verb SP base64(text) LF
//
// The old process starts the new one with the channel as descriptor 3 and its listening sockets
// from descriptor 4 on. GATEHOUSE_UPGRADE_SOCKETS has one letter per socket, its Origin
// (common/loop/listening_sockets.h).
//
//   old                      new
//   lacks TEXT     ──>                  any number: what the old process cannot do either
//   start          ──>
//                  <──  progress TEXT   any number: what it is waiting for
//                  <──  ready           mirrors are loaded, all addresses are bound
//   logins TEXT    ──>                  the users behind the clients' tokens, for the audit log
//   commit STATE   ──>                  the old process has stopped maintaining the services
//                  <──  serving PID     the old process stops accepting and drains
//
// The new process may send "failed TEXT" instead. `gatehouse-proxy upgrade` receives the same
// progress, failed and serving messages from the old process.
//
// Not thread-safe.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "common/base/unique_fd.h"

namespace gatehouse::upgrade {

inline constexpr int kChannelFd = 3;
inline constexpr const char* kSocketsVariable = "GATEHOUSE_UPGRADE_SOCKETS";

inline constexpr std::string_view kLacks = "lacks";
inline constexpr std::string_view kStart = "start";
inline constexpr std::string_view kProgress = "progress";
inline constexpr std::string_view kReady = "ready";
inline constexpr std::string_view kLogins = "logins";
inline constexpr std::string_view kCommit = "commit";
inline constexpr std::string_view kServing = "serving";
inline constexpr std::string_view kFailed = "failed";

struct Message {
  std::string verb;
  std::string text;
};

class Channel {
 public:
  // A longer or malformed message closes the channel.
  static constexpr size_t kMaxMessageBytes = size_t{16} << 20;

  explicit Channel(UniqueFd socket) : socket_(std::move(socket)) {}

  // Never blocks. What the socket does not take at once is sent by later calls of any function.
  void send(std::string_view verb, std::string_view text = {});
  // Never blocks. Empty if no whole message has arrived.
  std::optional<Message> receive();
  // Blocks. Empty if the channel is closed.
  std::optional<Message> wait();

  // Every message has been received, and no more will come.
  bool closed() const { return !socket_.valid(); }

 private:
  void flush();

  UniqueFd socket_;
  std::string input_;
  std::string output_;
};

}  // namespace gatehouse::upgrade
