// DnsExchange: one question to one nameserver. It is repeated during silence, over TCP if the reply
// is truncated, and once after an error, without EDNS if the server did not understand it. With
// NameConfig::tcp_only, it uses TCP from the start.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "common/loop/dns_message.h"
#include "common/loop/name_config.h"
#include "common/loop/unique_fd.h"

namespace gatehouse::loop {

class DnsExchange {
 public:
  enum class State : uint8_t { kWaiting, kFound, kDenied, kFailed, kTimedOut };

  // Sends the query. The socket is added to `epoll_fd`, which must outlive the exchange.
  DnsExchange(int epoll_fd, const NameConfig& config, const SocketAddress& server, DnsQuery query,
              uint64_t now_ms);

  // Call it when `epoll_fd` is readable, and at due_ms(). Never blocks.
  void advance(uint64_t now_ms);
  uint64_t due_ms() const;
  // Times out now, if it is still waiting.
  void abandon();
  // Another nameserver has answered, so this one gets NameConfig::timeout_ms only once.
  void limit_to_one_attempt() { deadline_ms_ = first_attempt_ends_ms_; }

  bool is_overdue(uint64_t now_ms) const { return now_ms >= deadline_ms_; }
  State state() const { return state_; }
  // Whether it has gone without an answer for NameConfig::retry_ms.
  bool slow() const { return slow_; }
  // Whether the denial was NXDOMAIN.
  bool no_such_name() const { return no_such_name_; }
  const std::vector<DnsRecord>& records() const { return records_; }

 private:
  void open();
  void transmit();
  void receive();
  void on_reply(DnsReply reply);
  void finish(State state);

  int epoll_fd_;
  SocketAddress server_;
  DnsQuery query_;
  uint64_t retry_ms_;  // doubles up to a limit
  uint64_t retry_at_ms_;
  uint64_t first_attempt_ends_ms_;
  uint64_t deadline_ms_;
  State state_ = State::kWaiting;
  bool slow_ = false;
  bool tcp_;
  bool no_such_name_ = false;
  bool failed_once_ = false;
  UniqueFd socket_;
  std::string unsent_;
  std::string received_;  // over TCP
  std::vector<DnsRecord> records_;
};

}  // namespace gatehouse::loop
