// The programs behind the connections that come from this host. Pure; any thread.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "common/env/byte_stream.h"

namespace gatehouse::usage {

// Both names are untrusted text.
struct LocalClient {
  std::string user;  // of the operating system
  uint32_t pid = 0;  // 0: unknown, and so is the program
  std::string program;
};

// `connection` is a result of local_connection(). Returns nothing if it is empty or closed.
using FindLocalClient = std::function<std::optional<LocalClient>(std::string_view connection)>;

// "127.0.0.1:51234", or "PID:UID" for a Unix socket. Empty if the peer uses neither that nor
// loopback.
inline std::string_view local_connection(const env::PeerInfo& peer) {
  const bool loopback = peer.address.starts_with("127.") || peer.address.starts_with("[::1]:");
  return loopback ? peer.address : peer.process;
}

// "nginx (pid 812, user www-data)", or without a program "127.0.0.1 (user www-data)".
inline std::string describe(const LocalClient& client, std::string_view address) {
  if (client.pid == 0) return std::string(address) + " (user " + client.user + ')';
  return client.program + " (pid " + std::to_string(client.pid) + ", user " + client.user + ')';
}

}  // namespace gatehouse::usage
