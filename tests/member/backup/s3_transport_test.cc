#include <arpa/inet.h>
#include <gtest/gtest.h>
#include <sys/socket.h>
#include <unistd.h>

#include <future>
#include <thread>

#include "member/backup/s3/transport.h"

namespace gatehouse::backup {
namespace {

// Each direction takes twice the timeout.
TEST(S3TransportTest, TimesOutOnlyOnSilence) {
  static constexpr uint64_t kTimeoutMs = 1'500;
  static constexpr size_t kSteps = 300;
  static constexpr int kStepBytes = 16'384;
  static constexpr std::chrono::milliseconds kPause{10};
  const int listener = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  ASSERT_GE(listener, 0);
  const int buffer_bytes = 8 * kStepBytes;
  setsockopt(listener, SOL_SOCKET, SO_RCVBUF, &buffer_bytes, sizeof buffer_bytes);
  sockaddr_in local{.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
  socklen_t size = sizeof local;
  ASSERT_EQ(bind(listener, reinterpret_cast<sockaddr*>(&local), size), 0);
  ASSERT_EQ(getsockname(listener, reinterpret_cast<sockaddr*>(&local), &size), 0);
  ASSERT_EQ(listen(listener, 1), 0);
  std::future<int> server = std::async(std::launch::async, [listener] {
    const int peer = accept(listener, nullptr, nullptr);
    if (peer < 0) return peer;
    std::string text(kStepBytes, '\0');
    for (size_t i = 0; i < kSteps && recv(peer, text.data(), text.size(), MSG_WAITALL) > 0; ++i)
      std::this_thread::sleep_for(kPause);
    text = "HTTP/1.1 200 OK\r\ncontent-length: " + std::to_string(kSteps) + "\r\n\r\n";
    send(peer, text.data(), text.size(), MSG_NOSIGNAL);
    for (size_t i = 0; i < kSteps && send(peer, "x", 1, MSG_NOSIGNAL) > 0; ++i)
      std::this_thread::sleep_for(kPause);
    return peer;
  });

  const std::string address = "http://127.0.0.1:" + std::to_string(ntohs(local.sin_port));
  const auto transport = make_s3_transport("");
  const auto slow =
      transport->send(address, {"PUT", "/", {}, std::string(kSteps * kStepBytes, 'x')}, kTimeoutMs);
  EXPECT_EQ(slow.ok() ? slow->body : slow.status().message(), std::string(kSteps, 'x'));
  const auto silent = transport->send(address, {"GET", "/"}, /*timeout_ms=*/600);
  EXPECT_EQ(silent.status().message(), address + ": no answer in time");
  close(server.get());
  close(listener);
}

}  // namespace
}  // namespace gatehouse::backup
