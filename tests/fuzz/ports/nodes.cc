#include "tests/fuzz/ports/nodes.h"

#include <unistd.h>

#include <filesystem>
#include <list>
#include <memory>
#include <utility>

#include "common/base/check.h"
#include "tests/fuzz/ports/exchanges.h"

namespace gatehouse::port_fuzzing {
namespace {

using system_sim::HostId;
using system_sim::kClientPort;
using system_sim::url_of;

constexpr HostId kProxyHost = 2;
constexpr size_t kMaxConnections = 8;
constexpr uint64_t kStepMs = 20;  // enough for a write through the proxy
constexpr int kMaxStartSteps = 1000;
constexpr std::string_view kRead = "1POST /v3/kv/range\n\n{\"key\":\"aw==\"}";

// The proxy keeps the services that its API registers on the real disk.
std::filesystem::path proxy_directory() {
  return std::filesystem::temp_directory_path() / ("gatehouse-ports-" + std::to_string(getpid()));
}

struct Connection final : env::ByteStream::Sink {
  void on_bytes(std::string_view bytes) override { received.append(bytes); }
  void on_end() override {}
  void on_drained() override {}
  void on_broken(const Status&) override {}

  std::unique_ptr<net::Dial> dial;
  std::unique_ptr<env::ByteStream> stream;
  std::string received;
};

}  // namespace

Nodes::Nodes(Program program) {
  kernel_.scheduler().launch(0, [this] { client_loop_.run(); });
  member_.start({"--initial-cluster=m1=" + url_of(member_.host(), system_sim::kPeerPort),
                 "--enable-v2", "--quota-backend-bytes=8000000"});
  const auto await = [this](HostId server) {
    for (int step = 0; !succeeds(server, kRead); ++step) CHECK(step < kMaxStartSteps);
  };
  await(member_.host());
  if (program == Program::kProxy) {
    const std::string ip = system_sim::ip_of(kProxyHost);
    proxy_.emplace(kernel_, kProxyHost,
                   system_sim::Flags{"--endpoints=" + url_of(member_.host(), kClientPort),
                                     "--listen-addr=" + ip + ":" + std::to_string(kClientPort),
                                     "--services-address=" + ip, "--threads=1", "--enable-v2",
                                     "--mirror=/k", "--data-dir=" + proxy_directory().string()});
    proxy_->start();
    await(kProxyHost);
  }
  kernel_.leave();
}

Nodes::~Nodes() {
  kernel_.enter();
  client_loop_.stop();
  kernel_.run_for(0);
  member_.kill();
  if (proxy_) proxy_->stop(/*crash=*/true);
  kernel_.scheduler().join_all();
  std::filesystem::remove_all(proxy_directory());
}

std::vector<std::string> Nodes::send(std::string_view input) {
  kernel_.enter();
  const HostId server = proxy_ ? kProxyHost : member_.host();
  std::vector<std::string> received = exchange(server, input);
  CHECK_MSG(member_.alive(), member_.exit_status().to_string());
  CHECK(succeeds(server, "1GET /ui"));
  kernel_.leave();
  return received;
}

bool Nodes::unrestricted() {
  kernel_.enter();
  const bool result = member_.members()->by_id.size() == 1 && !member_.has_alarm() &&
                      succeeds(member_.host(), kRead);
  kernel_.leave();
  return result;
}

// Earlier connections stay open, so that a watch sees the writes that follow it.
std::vector<std::string> Nodes::exchange(HostId server, std::string_view input) {
  std::list<Connection> connections;
  for (const std::string& bytes : encode_exchanges(input)) {
    Connection& connection = connections.emplace_back();
    connection.dial = kernel_.sockets().dial(
        client_loop_, url_of(server, kClientPort), kStepMs,
        [&connection, bytes](Result<std::unique_ptr<env::ByteStream>> stream) {
          if (!stream.ok()) return;
          connection.stream = *std::move(stream);
          connection.stream->start(connection);
          connection.stream->write(bytes);
        });
    kernel_.run_for(kStepMs);
    if (connections.size() == kMaxConnections) break;
  }
  std::vector<std::string> received;
  for (Connection& connection : connections) received.push_back(std::move(connection.received));
  return received;
}

bool Nodes::succeeds(HostId server, std::string_view input) {
  return exchange(server, input).front().starts_with("HTTP/1.1 200");
}

}  // namespace gatehouse::port_fuzzing
