// FakeNameserver: a scripted DNS server on a loopback port, with its own thread.
#pragma once

#include <poll.h>
#include <sys/socket.h>

#include <array>
#include <atomic>
#include <functional>
#include <sstream>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "common/base/check.h"
#include "common/base/unique_fd.h"
#include "common/loop/socket_address.h"

namespace gatehouse::loop {

enum class DnsType : uint16_t { kA = 1, kPtr = 12, kAaaa = 28, kSrv = 33 };

struct DnsQuery {
  std::string name;
  DnsType type = DnsType::kA;
  bool edns = true;
};

inline std::string dns_word(size_t value) {
  return {static_cast<char>(value >> 8), static_cast<char>(value)};
}

inline std::string dns_name(const std::string& name) {
  std::string encoded;
  std::istringstream labels(name);
  for (std::string label; std::getline(labels, label, '.');) {
    encoded.append(1, static_cast<char>(label.size())).append(label);
  }
  return encoded + '\0';
}

class FakeNameserver {
 public:
  // Values of a reply's flags.
  static constexpr uint16_t kSilence = 0;
  static constexpr uint16_t kNoError = 0x8180;
  static constexpr uint16_t kServFail = 0x8182;
  static constexpr uint16_t kNxDomain = 0x8183;
  static constexpr uint16_t kRefused = 0x8185;

  struct Reply {
    uint16_t flags = kNoError;
    std::vector<std::string> records;  // the data of each; their TTL is 60 s
    std::string alias;                 // the target of a CNAME before them; its TTL is 30 s
  };
  using Script = std::function<Reply(const DnsQuery&)>;

  explicit FakeNameserver(uint16_t flags)
      : FakeNameserver([flags](const DnsQuery&) { return Reply{flags}; }) {}
  explicit FakeNameserver(Script script, bool accepts_tcp = false) : script_(std::move(script)) {
    while (!bind_both()) {
    }
    CHECK(!accepts_tcp || ::listen(tcp_.get(), 8) == 0);
    thread_ = std::thread([this, accepts_tcp] {
      while (!stopped_) {
        std::array<pollfd, 2> ready{{{udp_.get(), POLLIN, 0}, {tcp_.get(), POLLIN, 0}}};
        ::poll(ready.data(), accepts_tcp ? 2 : 1, 5);
        if (ready[0].revents != 0) serve_udp();
        if (ready[1].revents != 0) serve_tcp();
      }
    });
  }
  ~FakeNameserver() {
    stopped_ = true;
    thread_.join();
  }

  const SocketAddress& address() const { return address_; }
  int queries() const { return queries_; }

 private:
  bool bind_both() {
    udp_.reset(::socket(AF_INET, SOCK_DGRAM, 0));
    tcp_.reset(::socket(AF_INET, SOCK_STREAM, 0));
    const SocketAddress any = *SocketAddress::ip("127.0.0.1", 0);
    sockaddr bound{};
    socklen_t bytes = sizeof bound;
    CHECK(::bind(tcp_.get(), any.get(), any.size()) == 0);
    CHECK(getsockname(tcp_.get(), &bound, &bytes) == 0);
    address_ = SocketAddress(&bound, bytes);
    return ::bind(udp_.get(), &bound, bytes) == 0;
  }

  void serve_udp() {
    std::string query(512, '\0');
    sockaddr from{};
    socklen_t bytes = sizeof from;
    CHECK(recvfrom(udp_.get(), query.data(), query.size(), 0, &from, &bytes) > 0);
    const std::string reply = answer(query, /*tcp=*/false);
    if (!reply.empty()) sendto(udp_.get(), reply.data(), reply.size(), 0, &from, bytes);
  }

  void serve_tcp() {
    const UniqueFd client(::accept(tcp_.get(), nullptr, nullptr));
    std::string query(512, '\0');
    CHECK(::recv(client.get(), query.data(), query.size(), 0) > 0);
    const std::string reply = answer(query.substr(2), /*tcp=*/true);
    for (const char byte : dns_word(reply.size()) + reply)
      ::send(client.get(), &byte, 1, MSG_NOSIGNAL);
  }

  std::string answer(const std::string& bytes, bool tcp) {
    const auto byte = [&bytes](size_t at) -> size_t { return static_cast<uint8_t>(bytes.at(at)); };
    DnsQuery query{.edns = byte(11) != 0};
    size_t end = 12;
    for (; byte(end) != 0; end += 1 + byte(end))
      query.name += bytes.substr(end + 1, byte(end)) + ".";
    query.type = static_cast<DnsType>(byte(end + 2));
    const Reply reply = script_(query);
    ++queries_;
    if (reply.flags == kSilence) return "";

    const auto head = [&](size_t flags, size_t answers) {
      return bytes.substr(0, 2) + dns_word(flags) + dns_word(1) + dns_word(answers) + dns_word(0) +
             dns_word(0) + bytes.substr(12, end + 5 - 12);
    };
    std::string out = head(reply.flags, reply.records.size() + (reply.alias.empty() ? 0 : 1));
    std::string owner = dns_word(0xc00c);  // points to the question
    const auto add = [&](size_t type, size_t ttl_s, const std::string& data) {
      out += owner + dns_word(type) + dns_word(1) + dns_word(0) + dns_word(ttl_s) +
             dns_word(data.size()) + data;
    };
    if (!reply.alias.empty()) {
      add(5, 30, dns_name(reply.alias));
      owner = dns_name(reply.alias);
    }
    for (const std::string& data : reply.records) add(byte(end + 2), 60, data);
    const size_t limit = query.edns ? byte(end + 8) << 8 | byte(end + 9) : 512;
    return tcp || out.size() <= limit ? out : head(reply.flags | 0x0200U, 0);
  }

  const Script script_;
  UniqueFd udp_;
  UniqueFd tcp_;
  SocketAddress address_;
  std::atomic<bool> stopped_ = false;
  std::atomic<int> queries_ = 0;
  std::thread thread_;
};

}  // namespace gatehouse::loop
