#include "common/net/tunnel.h"

#include <algorithm>
#include <utility>

#include "common/base/ascii.h"

namespace gatehouse::net {

Result<size_t> parse_connect_response(std::string_view received) {
  constexpr size_t kMaxHeadBytes = size_t{64} * 1024;
  constexpr std::string_view kStatusLine = "HTTP/1.1 200";
  if (received.size() < kStatusLine.size()) return size_t{0};
  const auto status = ascii::parse_integer<uint16_t>(received.substr(kStatusLine.size() - 3, 3));
  if (!received.starts_with("HTTP/1.") || !status) return unavailable("not an HTTP proxy");
  if (*status == 407) return unavailable("wrong or missing user and password (status 407)");
  if (*status / 100 != 2) return unavailable("CONNECT got status " + std::to_string(*status));
  const size_t end = std::min(received.find("\n\r\n"), received.find("\n\n"));
  if (end != std::string_view::npos) return received.find('\n', end + 1) + 1;
  if (received.size() > kMaxHeadBytes) return unavailable("the response to CONNECT is too long");
  return size_t{0};
}

Tunnel::Tunnel(env::Executor& executor, std::unique_ptr<env::ByteStream> lower,
               const Address& target, const std::string& authorization,
               UniqueFunction<void(const Status&)> opened)
    : lower_(std::move(lower)),
      opened_(std::move(opened)),
      hand_over_timer_(executor, [this] { hand_over(); }) {
  const std::string authority = target.to_string();
  std::string request = "CONNECT " + authority + " HTTP/1.1\r\nHost: " + authority + "\r\n";
  if (!authorization.empty()) request += "Proxy-Authorization: " + authorization + "\r\n";
  lower_->start(*this);
  lower_->write(request + "\r\n");
}

void Tunnel::on_bytes(std::string_view bytes) {
  received_.append(bytes);
  if (!opened_) return;
  const Result<size_t> length = parse_connect_response(received_);
  if (length.ok() && *length == 0) return;
  if (length.ok()) received_.erase(0, *length);
  lower_->pause_reading();
  std::exchange(opened_, nullptr)(length.status());
}

void Tunnel::on_end() {
  ended_ = Status();
  if (opened_) std::exchange(opened_, nullptr)(unavailable("the proxy closed the connection"));
}

void Tunnel::on_broken(const Status& why) {
  ended_ = why;
  if (opened_) std::exchange(opened_, nullptr)(why);
}

void Tunnel::start(env::ByteStream::Sink& sink) {
  sink_ = &sink;
  if (handed_over_) return lower_->start(sink);
  hand_over_timer_.arm(0);
}

void Tunnel::pause_reading() {
  paused_ = true;
  lower_->pause_reading();
}

void Tunnel::resume_reading() {
  paused_ = false;
  if (handed_over_) lower_->resume_reading();
}

void Tunnel::hand_over() {
  handed_over_ = true;
  lower_->start(*sink_);
  if (!paused_) lower_->resume_reading();
  if (!received_.empty()) sink_->on_bytes(std::exchange(received_, {}));
  if (ended_) ended_->ok() ? sink_->on_end() : sink_->on_broken(*ended_);
}

}  // namespace gatehouse::net
