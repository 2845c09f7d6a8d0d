#include "proxy/upgrade/channel.h"

#include <poll.h>
#include <sys/socket.h>

#include <cerrno>

#include "common/codec/base64.h"

namespace gatehouse::upgrade {
namespace {

std::optional<Message> parse_message(std::string_view line) {
  const size_t space = line.find(' ');
  if (space == std::string_view::npos) return std::nullopt;
  Result<std::string> text = codec::base64_decode(line.substr(space + 1));
  if (!text.ok()) return std::nullopt;
  return Message{std::string(line.substr(0, space)), *std::move(text)};
}

}  // namespace

void Channel::send(std::string_view verb, std::string_view text) {
  output_.append(verb).append(" ").append(codec::base64_encode(text)).append("\n");
  flush();
}

void Channel::flush() {
  if (output_.empty()) return;
  const ssize_t sent =
      ::send(socket_.get(), output_.data(), output_.size(), MSG_DONTWAIT | MSG_NOSIGNAL);
  if (sent >= 0) {
    output_.erase(0, static_cast<size_t>(sent));
  } else if (errno != EAGAIN) {
    output_.clear();  // the peer's last messages can still be received
  }
}

std::optional<Message> Channel::receive() {
  if (closed()) return std::nullopt;
  flush();
  size_t end = input_.find('\n');
  while (end == std::string::npos) {
    char piece[4096];
    const ssize_t got = ::recv(socket_.get(), piece, sizeof(piece), MSG_DONTWAIT);
    if (got < 0 && errno == EAGAIN) return std::nullopt;
    if (got <= 0 || input_.size() > kMaxMessageBytes) {
      socket_.reset();
      return std::nullopt;
    }
    const size_t searched = input_.size();
    end = input_.append(piece, static_cast<size_t>(got)).find('\n', searched);
  }
  std::optional<Message> message = parse_message(std::string_view(input_).substr(0, end));
  input_.erase(0, end + 1);
  if (!message) socket_.reset();
  return message;
}

std::optional<Message> Channel::wait() {
  for (;;) {
    std::optional<Message> message = receive();
    if (message || closed()) return message;
    pollfd wanted{socket_.get(), static_cast<short>(output_.empty() ? POLLIN : POLLIN | POLLOUT),
                  0};
    ::poll(&wanted, 1, -1);
  }
}

}  // namespace gatehouse::upgrade
