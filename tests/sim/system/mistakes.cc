#include "tests/sim/system/mistakes.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "common/httpio/one_request.h"

namespace gatehouse::system_sim {
namespace {

// The accidental cluster listens here, out of reach of the clients, which check the real data.
constexpr uint16_t kAccidentPort = 2479;

// The status is 0 if there is no answer.
httpio::Response ask_http(Deployment& deployment, const std::string& url,
                          httpio::OneRequest::Content content) {
  constexpr uint64_t kTimeoutMs = 1000;
  loop::EventLoop& loop = deployment.world().client_loop;
  auto dialer = std::make_unique<net::TcpDialer>(loop, net::TcpDialerOptions());
  std::optional<httpio::Response> response;
  {
    const httpio::OneRequest request(loop, *dialer, url, std::move(content), kTimeoutMs,
                                     [&](const Result<httpio::Response>& result) {
                                       response = result.ok() ? *result : httpio::Response();
                                     });
    deployment.wait_until(2 * kTimeoutMs, [&] { return response.has_value(); });
  }
  loop.destroy_later(std::move(dialer));
  return response.value_or(httpio::Response());
}

Disk swap_volume(Deployment& deployment, MemberHost& member, Disk next) {
  deployment.kill(member);
  Disk former = member.copy_disk();
  member.replace_disk(std::move(next));
  return former;
}

void write_by_accident(Deployment& deployment, const MemberHost& member) {
  deployment.require("the accidental cluster to take a write", [&] {
    return ask_http(deployment, url_of(member.host(), kAccidentPort),
                    {.method = "POST", .path = "/v3/kv/put", .body = R"({"key":"aw=="})"})
               .status == 200;
  });
}

}  // namespace

void reused_address(Deployment& deployment) {
  Kernel& kernel = deployment.world().kernel;
  MemberHost& member = deployment.victim();
  Disk volume = swap_volume(deployment, member, empty_disk());
  const std::string name = kernel.one_in(2) ? "a" : member.name();
  member.start({"--autopilot", "--name=" + name, "--initial-cluster-token=other",
                kernel.one_in(3)
                    ? "--join=" + url_of(member.host() == 1 ? 2 : 1, kPeerPort)
                    : "--initial-cluster=" + name + "=" + url_of(member.host(), kPeerPort) +
                          ",b=" + url_of(8, kPeerPort) + ",c=" + url_of(9, kPeerPort)});
  if (deployment.wait_until(10'000, [&] { return *member.disk().exists("/data"); })) {
    kernel.fail_safety("a member of another cluster was recruited");
  }
  const std::string url = url_of(member.host(), kClientPort);
  const httpio::Response ready = ask_http(deployment, url, {.path = "/readyz"});
  if (ready.status != 503 || !ready.body.starts_with("waiting to join") ||
      ask_http(deployment, url, {.path = "/livez"}).status != 200) {
    kernel.fail_safety("a waiting member does not answer its probes");
  }
  swap_volume(deployment, member, std::move(volume));
}

void directory_corrected_in_turn(Deployment& deployment) {
  World& world = deployment.world();
  Kernel& kernel = world.kernel;
  world.promised_from_ms = kNever;
  const uint64_t real_entries = world.members.front().progress().committed;
  std::vector<Disk> volumes;
  volumes.reserve(world.members.size());
  for (MemberHost& member : world.members) {
    volumes.push_back(swap_volume(deployment, member, empty_disk()));
    world.strangers.insert(member.host());
  }
  for (MemberHost& member : world.members) {
    deployment.start(member, /*join=*/false,
                     {"--listen-client-urls=" + url_of(member.host(), kAccidentPort),
                      "--enable-grpc-gateway=true", "--backup-to="});
  }
  deployment.require("an accidental cluster",
                     [&] { return std::ranges::all_of(world.members, &MemberHost::ready); });
  // Either log may be the longer one.
  for (uint64_t writes = kernel.between(1, 2 * real_entries); writes > 0; --writes) {
    write_by_accident(deployment, world.members.back());
  }
  for (MemberHost& member : world.members) {
    swap_volume(deployment, member, std::move(volumes[member.host() - 1]));
    world.strangers.erase(member.host());
    deployment.start(member);
    if (world.strangers.size() <= world.members.size() / 2) {
      deployment.require("the real data to be served", [&] { return member.ready(); });
      continue;
    }
    if (deployment.wait_until(4000,
                              [&] { return !member.running() || member.progress().leader != 0; })) {
      kernel.fail_safety(member.name() + " followed a leader of another history");
    }
    write_by_accident(deployment, world.members.back());
  }
}

void late_volume_with_autopilot(Deployment& deployment) {
  World& world = deployment.world();
  MemberHost& member = deployment.victim();
  const MemberHost& witness = world.members[member.host() % world.members.size()];
  const uint64_t id = member.id();
  Disk volume = swap_volume(deployment, member, empty_disk());
  deployment.start(member);
  deployment.require("its ID to be removed",
                     [&] { return witness.members()->find(id) == nullptr; });
  if (world.kernel.one_in(2)) deployment.wait(world.kernel.between(0, 1500));
  swap_volume(deployment, member, std::move(volume));
  deployment.start(member);
  deployment.require(member.name() + " to be a voter", [&] {
    return member.ready() && member.members()->voters() == world.members.size();
  });
  deployment.command_autopilot("Resume");  // the next incident has its own count of replacements
}

}  // namespace gatehouse::system_sim
