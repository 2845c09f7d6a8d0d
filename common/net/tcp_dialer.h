// TcpDialer: connects to TCP and Unix addresses, with TLS where asked.
//
// Where the environment names an HTTP proxy, a direct connection is still tried first, because hosts
// set these variables for other programs. The proxy is asked for a tunnel if that attempt fails or is
// slow, unless this process has ever reached the address directly.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "common/loop/attempt.h"
#include "common/loop/event_loop.h"
#include "common/loop/socket_address.h"
#include "common/net/dialer.h"
#include "common/tls/context.h"
#include "common/tls/engine.h"
#include "common/tls/reloading_context.h"

namespace gatehouse::net {

// Which variable names the HTTP proxy. The choices are those of etcd's gRPC and HTTP clients.
enum class ProxyVariable : uint8_t {
  kNone,
  kHttps,     // HTTPS_PROXY, with or without TLS
  kByScheme,  // HTTPS_PROXY with TLS, otherwise HTTP_PROXY
};

// Finds out whether `stream` leads to the server that `address` stands for. It pauses the stream
// and calls `done`, possibly before it returns.
using ServerCheck = std::function<std::unique_ptr<loop::Attempt>(
    const std::string& address, env::ByteStream& stream, UniqueFunction<void(bool proven)> done)>;

struct TcpDialerOptions {
  // For the whole dial: name, connection and handshake.
  uint64_t timeout_ms = 5'000;
  // A TLS handshake has at least this long, even beyond that limit.
  uint64_t min_handshake_ms = 0;
  // A client's context, whose files are looked at before each dial with TLS; null: no TLS, and an
  // https:// address is refused. Must outlive the dialer.
  const tls::ReloadingContext* reloading_tls = nullptr;
  // The same for a context that never changes; at most one of the two.
  std::shared_ptr<const tls::Context> tls;
  // Or TLS by another library than ours: makes the client's side of one connection.
  std::function<Result<std::unique_ptr<tls::Engine>>(const std::string& server_name)> make_tls;
  // The name the server's certificate must be valid for. Empty: the host of the address.
  std::string server_name;
  // Only https:// and unixs:// use TLS; unix:// is plain text even if there is a context.
  bool tls_by_scheme_only = false;
  // The local address to connect from, with port 0. By default the kernel chooses.
  loop::SocketAddress source;
  ProxyVariable proxy_variable = ProxyVariable::kNone;
  // A name's last address is tried while DNS is slow or fails. Another server may have it by now,
  // so the caller must verify each connection before using it, itself or with `server_check`.
  bool identifies_server = false;
  // Runs on a connection to such an address. If it fails, the dial depends on the lookup.
  ServerCheck server_check = nullptr;
  // The connection breaks when output stays unacknowledged for this long. 0: the kernel's limit.
  uint32_t unacknowledged_ms = 0;
};

// Addresses are those of parse_address(). With a TLS context everything but http:// goes over TLS.
class TcpDialer final : public NameDialer {
 public:
  // The loop must outlive the dialer, the dialer its Dials.
  TcpDialer(loop::EventLoop& loop, TcpDialerOptions options);

  std::unique_ptr<Dial> dial(const std::string& address, Done done) override;
  std::unique_ptr<Dial> resolve(const std::string& address, Resolved done) override;
  std::unique_ptr<Dial> dial_at(const std::string& address, const Result<std::string>& ip,
                                Done done) override;

 private:
  loop::EventLoop& loop_;
  const TcpDialerOptions options_;
};

}  // namespace gatehouse::net
