#include "common/loop/dns_exchange.h"

#include <sys/epoll.h>
#include <sys/random.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <utility>

namespace gatehouse::loop {

DnsExchange::DnsExchange(int epoll_fd, const NameConfig& config, const SocketAddress& server,
                         DnsQuery query, uint64_t now_ms)
    : epoll_fd_(epoll_fd),
      server_(server),
      query_(std::move(query)),
      retry_ms_(config.retry_ms),
      retry_at_ms_(now_ms + config.retry_ms),
      first_attempt_ends_ms_(now_ms + config.timeout_ms),
      deadline_ms_(now_ms + config.attempts * config.timeout_ms),
      tcp_(config.tcp_only) {
  open();
}

uint64_t DnsExchange::due_ms() const {
  return state_ == State::kWaiting ? std::min(retry_at_ms_, deadline_ms_) : UINT64_MAX;
}

void DnsExchange::advance(uint64_t now_ms) {
  if (state_ == State::kWaiting) receive();
  if (state_ != State::kWaiting) return;
  if (now_ms >= deadline_ms_) return finish(State::kTimedOut);
  if (now_ms >= retry_at_ms_) {
    slow_ = true;
    constexpr uint64_t kLongestRetryMs = 2000;
    if (retry_ms_ < kLongestRetryMs) retry_ms_ *= 2;
    retry_at_ms_ = now_ms + retry_ms_;
    if (!tcp_) unsent_ = query_.encode();
  }
  if (!unsent_.empty()) transmit();
}

void DnsExchange::abandon() {
  if (state_ == State::kWaiting) finish(State::kTimedOut);
}

// A random ID and a new, connected socket make replies hard to forge (RFC 5452).
void DnsExchange::open() {
  if (getrandom(&query_.id, sizeof query_.id, 0) < 0) return finish(State::kFailed);
  unsent_ = query_.encode();
  if (unsent_.empty()) return finish(State::kDenied);
  if (tcp_) {
    const size_t bytes = unsent_.size();
    unsent_ = std::string{static_cast<char>(bytes >> 8), static_cast<char>(bytes)} + unsent_;
  }
  received_.clear();
  const int type = (tcp_ ? SOCK_STREAM : SOCK_DGRAM) | SOCK_NONBLOCK | SOCK_CLOEXEC;
  socket_.reset(::socket(server_.family(), type, 0));
  epoll_event wanted{.events = EPOLLIN | EPOLLOUT};
  if (!socket_.valid() ||
      (::connect(socket_.get(), server_.get(), server_.size()) != 0 && errno != EINPROGRESS) ||
      epoll_ctl(epoll_fd_, EPOLL_CTL_ADD, socket_.get(), &wanted) != 0) {
    return finish(State::kFailed);
  }
  transmit();
}

void DnsExchange::transmit() {
  const ssize_t sent = ::send(socket_.get(), unsent_.data(), unsent_.size(), MSG_NOSIGNAL);
  if (sent < 0 && errno == EAGAIN) return;
  if (sent < 0) return finish(State::kFailed);
  unsent_.erase(0, static_cast<size_t>(sent));
  epoll_event wanted{.events = EPOLLIN};
  if (unsent_.empty() && epoll_ctl(epoll_fd_, EPOLL_CTL_MOD, socket_.get(), &wanted) != 0) {
    finish(State::kFailed);
  }
}

void DnsExchange::receive() {
  std::array<char, 4096> buffer{};
  const ssize_t count = ::recv(socket_.get(), buffer.data(), buffer.size(), 0);
  if (count < 0 && errno == EAGAIN) return;
  if (count < 0 || (count == 0 && tcp_)) return finish(State::kFailed);
  const std::string_view bytes(buffer.data(), static_cast<size_t>(count));
  if (!tcp_) return on_reply(query_.decode_reply(bytes));
  received_.append(bytes);
  if (received_.size() < 2) return;
  const size_t length =
      size_t{static_cast<uint8_t>(received_[0])} << 8 | static_cast<uint8_t>(received_[1]);
  if (received_.size() < 2 + length) return;
  on_reply(query_.decode_reply(std::string_view(received_).substr(2, length)));
}

void DnsExchange::on_reply(DnsReply reply) {
  switch (reply.kind) {
    case DnsReply::Kind::kUnrelated:
      if (tcp_) finish(State::kFailed);
      return;
    case DnsReply::Kind::kRecords:
      records_ = std::move(reply.records);
      return finish(State::kFound);
    case DnsReply::Kind::kDenied:
      no_such_name_ = reply.no_such_name;
      return finish(State::kDenied);
    case DnsReply::Kind::kTruncated:
      return std::exchange(tcp_, true) ? finish(State::kFailed) : open();
    case DnsReply::Kind::kNotUnderstood:
      query_.edns = false;
      [[fallthrough]];
    case DnsReply::Kind::kFailed:
      return std::exchange(failed_once_, true) ? finish(State::kFailed) : open();
  }
}

void DnsExchange::finish(State state) {
  state_ = state;
  socket_ = UniqueFd();
}

}  // namespace gatehouse::loop
