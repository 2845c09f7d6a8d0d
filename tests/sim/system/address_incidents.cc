#include "tests/sim/system/address_incidents.h"

#include <algorithm>
#include <memory>
#include <string>

#include "member/membership/history_file.h"
#include "proto/rpc.pb.h"
#include "tests/sim/system/stalled_member.h"

namespace gatehouse::system_sim {
namespace {

std::string peer_entry(const MemberHost& member) {
  return member.name() + "=" + url_of(member.host(), kPeerPort);
}

// Another cluster of one member. An unrelated one was once restored in half of the seeds.
class OtherCluster {
 public:
  static constexpr HostId kHost = 7;

  // A copy has been restored by etcdutl with the deployment's flags, so it has the same cluster ID.
  // A proxy cannot tell it from a restore of its own cluster.
  enum class Kind : uint8_t { kUnrelated, kCopy };

  explicit OtherCluster(Deployment& deployment, Kind kind = Kind::kUnrelated)
      : deployment_(deployment),
        world_(deployment.world()),
        member_(world_.other_cluster.emplace_back(world_.kernel, kHost, world_.bucket)) {
    start();
    if (world_.kernel.failure()) return;
    if (kind == Kind::kCopy) {
      replace_with_restore(deployment.any_member().cluster_id());
      start();
    } else if (world_.kernel.one_in(2)) {
      restore();
    }
  }

  uint64_t member_id() const { return member_.running() ? member_.id() : 0; }

  // Lets proxies and members find it, then repairs the deployment and requires them to leave.
  void observe_and_finish() {
    deployment_.wait(world_.kernel.between(3000, 5000));
    deployment_.finish();
    for (const ProxyHost& proxy : world_.proxies) require_disconnect(proxy.name(), proxy.host());
    for (const MemberHost& each : world_.members) require_disconnect(each.name(), each.host());
    for (const char* method : {"Range", "Put", "DeleteRange", "Txn"})
      require_no_call("KV", method, "unary");
    require_no_call("Lease", "LeaseGrant", "unary");
    require_no_call("Lease", "LeaseKeepAlive", "bidi_stream");
    require_no_call("Watch", "Watch", "bidi_stream");
  }

 private:
  void start() {
    member_.start({"--initial-cluster=" + peer_entry(member_), "--enable-grpc-gateway=false"});
    deployment_.require("the other cluster to serve",
                        [this] { return member_.ready() && member_.history_id() != 0; });
  }

  void replace_with_restore(uint64_t cluster_id) {
    const std::string backup = save_backup(member_.backend());
    member_.kill();
    member_.replace_disk(
        restore_backup(backup, member_.name(), peer_entry(member_), "other", 0, cluster_id));
  }

  void restore() {
    world_.kernel.count("fault/other cluster was once restored");
    membership::HistoryRecord record;
    record.history.id = member_.history_id();
    record.history = record.history.child(etcd::History::Origin::kRestored, /*revision=*/1);
    record.start_index = 1;
    replace_with_restore(/*cluster_id=*/0);
    const Status written = membership::HistoryFile(member_.disk(), "/data/member").write(record);
    CHECK(written.ok());
    start();
  }

  void require_disconnect(const std::string& name, HostId host) {
    deployment_.require(name + " to disconnect from the other cluster",
                        [&] { return !world_.kernel.sockets().connected(host, kHost); });
  }

  void require_no_call(const std::string& service, const std::string& method,
                       const std::string& type) {
    if (world_.kernel.failure()) return;
    const double calls = member_.metric("grpc_server_started_total{grpc_method=\"" + method +
                                        "\",grpc_service=\"etcdserverpb." + service +
                                        "\",grpc_type=\"" + type + "\"}");
    if (calls > 0) world_.kernel.fail_safety("the other cluster received a call of " + method);
  }

  Deployment& deployment_;
  World& world_;
  MemberHost& member_;
};

void reused_address_of_one_member(Deployment& deployment) {
  OtherCluster other(deployment);
  MemberHost& lost = deployment.victim();
  deployment.kill(lost);
  deployment.world().kernel.sockets().reassign_address(lost.host(), OtherCluster::kHost);
  other.observe_and_finish();
}

void reused_address_in_an_outage(Deployment& deployment) {
  World& world = deployment.world();
  OtherCluster other(deployment);
  deployment.wait(2500);  // every loop of every proxy learns every member's history
  world.promised_from_ms = kNever;
  for (MemberHost& member : world.members) deployment.kill(member);
  for (uint64_t count = world.kernel.between(1, 5); count > 0; --count) {
    world.kernel.sockets().reassign_address(deployment.any_member().host(), OtherCluster::kHost);
  }
  other.observe_and_finish();
}

// At most addresses, the copy would count as the cluster's own restore.
void restored_copy_at_one_address(Deployment& deployment) {
  World& world = deployment.world();
  OtherCluster other(deployment, OtherCluster::Kind::kCopy);
  deployment.wait(2500);
  world.promised_from_ms = kNever;
  for (MemberHost& member : world.members) deployment.kill(member);
  world.kernel.sockets().reassign_address(deployment.any_member().host(), OtherCluster::kHost);
  other.observe_and_finish();
}

void remembered_address(Deployment& deployment) {
  World& world = deployment.world();
  Sockets& sockets = world.kernel.sockets();
  MemberHost& member = world.members.front();
  OtherCluster other(deployment, OtherCluster::Kind::kCopy);
  deployment.wait(2500);  // every loop of every proxy learns the history
  sockets.reassign_address(member.host(), member.host());  // only the lookups fail
  sockets.reset_connections(member.host());
  deployment.await_clients();
  world.promised_from_ms = kNever;
  deployment.kill(member);
  sockets.reassign_address(member.host(), OtherCluster::kHost);
  other.observe_and_finish();
}

// What the clients of one proxy have seen together while it changes to another cluster.
struct Changeover {
  uint64_t other_member_id = 0;
  bool answered = false;
  bool changed = false;  // a request has been answered by the other cluster
};

// Writes and reads linearizably, in turn.
class ChangeoverClient final : public Client {
 public:
  ChangeoverClient(Session& session, std::shared_ptr<Changeover> changeover)
      : Client(session.world(), /*interval_ms=*/40),
        session_(session),
        changeover_(std::move(changeover)) {}

  std::string describe() const override { return "client of a changing " + session_.describe(); }
  bool recovered(uint64_t since_ms) override { return changed_ms_ >= since_ms; }

 private:
  void step() override {
    writes_ = !writes_;
    writes_
        ? call<etcdserverpb::PutRequest, etcdserverpb::PutResponse>("/etcdserverpb.KV/Put")
        : call<etcdserverpb::RangeRequest, etcdserverpb::RangeResponse>("/etcdserverpb.KV/Range");
  }

  template <typename Request, typename Response>
  void call(std::string_view path) {
    Request request;
    request.set_key(std::string(kAreas[0]) + "changeover");
    session_.call<Response>(
        path, request, /*timeout_ms=*/3000,
        [this, after_change = changeover_->changed](const Status& status,
                                                    const Response& response) {
          if (!status.ok()) return;
          changeover_->answered = true;
          if (response.header().member_id() == changeover_->other_member_id) {
            changeover_->changed = true;
            changed_ms_ = now_ms();
          } else if (after_change) {
            fail_safety("the former cluster has answered a request that followed the change");
          }
        });
  }

  Session& session_;
  const std::shared_ptr<Changeover> changeover_;
  bool writes_ = false;
  uint64_t changed_ms_ = 0;
};

// The former cluster keeps running, and the loops lose their connections to it one by one.
template <bool kRedirectsEarly>
void name_moves_to_another_cluster(Deployment& deployment) {
  World& world = deployment.world();
  const OtherCluster other(deployment);
  deployment.dismiss_clients();
  ProxyHost& proxy = world.proxies.front();
  proxy.start();
  const auto changeover = std::make_shared<Changeover>(Changeover{other.member_id()});
  std::vector<Client*> clients;
  for (int i = 0; i < 8; ++i) {
    deployment.add_client(proxy.host(), [&](Session& session) {
      auto client = std::make_unique<ChangeoverClient>(session, changeover);
      clients.push_back(client.get());
      return client;
    });
  }
  deployment.require("an answer", [&] { return changeover->answered; });
  deployment.wait(world.kernel.between(0, 2000));
  Sockets& sockets = world.kernel.sockets();
  sockets.move_shared_name({OtherCluster::kHost});
  const uint64_t moved_ms = world.kernel.now_ms();
  for (int resets = 0; resets < 100 && !changeover->changed; ++resets) {
    sockets.reset_any_connection(proxy.host(), deployment.any_member().host());
    if (kRedirectsEarly) deployment.redirect_proxies();
    deployment.wait(world.kernel.between(0, 200));
  }
  if (kRedirectsEarly) {
    deployment.wait(1000);
  } else if (changeover->changed) {
    world.kernel.fail_safety("a proxy changed to an unrelated cluster");
  }
  deployment.redirect_proxies();
  for (const MemberHost& member : world.members) sockets.reset_connections(member.host());
  deployment.require("every client to reach the new cluster", [&] {
    return std::ranges::all_of(clients, [&](Client* each) { return each->recovered(moved_ms); });
  });
  deployment.wait(2500);
}

// A TCP load balancer gets a backend of another cluster, and the loops reconnect one by one.
void wrong_backend_of_a_load_balancer(Deployment& deployment) {
  World& world = deployment.world();
  Sockets& sockets = world.kernel.sockets();
  OtherCluster other(deployment);
  deployment.wait(2500);
  world.promised_from_ms = kNever;
  const HostId address = world.members.front().host();
  sockets.balance_address(address, {address, OtherCluster::kHost, address});
  for (int resets = 0; resets < 8; ++resets) {
    for (const ProxyHost& proxy : world.proxies)
      sockets.reset_any_connection(proxy.host(), address);
    deployment.wait(world.kernel.between(500, 2000));
  }
  other.observe_and_finish();
}

// As with HAProxy's leastconn, every new connection reaches the wrong backend.
void preferred_wrong_backend(Deployment& deployment) {
  World& world = deployment.world();
  Sockets& sockets = world.kernel.sockets();
  OtherCluster other(deployment, OtherCluster::Kind::kCopy);
  deployment.wait(2500);
  world.promised_from_ms = kNever;
  const HostId address = world.members.front().host();
  sockets.balance_address(address, {OtherCluster::kHost});
  for (const ProxyHost& proxy : world.proxies) sockets.reset_any_connection(proxy.host(), address);
  deployment.wait(15'000);
  // The other connections fall silent. The clients' writes outlast this, and so keep them open.
  world.kernel.freeze(address, true);
  deployment.wait(2800);
  world.kernel.freeze(address, false);
  deployment.wait(5000);
  other.observe_and_finish();
}

// The load balancer closes all connections, and has only the other cluster behind it.
void load_balancer_moves(Deployment& deployment) {
  World& world = deployment.world();
  OtherCluster other(deployment);
  deployment.wait(2500);
  world.promised_from_ms = kNever;
  const HostId address = world.members.front().host();
  world.kernel.sockets().balance_address(address, {OtherCluster::kHost});
  world.kernel.sockets().reset_connections(address);
  deployment.wait(world.kernel.between(0, 20'000));
  other.observe_and_finish();
}

// Clients may pause no longer than with a list of endpoints and default flags.
void frozen_member(Deployment& deployment) {
  World& world = deployment.world();
  world.bounds = kMemberFaultBounds;
  for (const MemberHost& member : world.members) {
    deployment.wait(world.kernel.between(0, 3000));
    world.kernel.freeze(member.host(), true);
    deployment.wait(kMemberFaultBounds.read_ms + 2000);
    deployment.repair();
    deployment.await_recovery();
  }
  deployment.finish();
}

// The third member reconnects while the addresses are swapped, and forwards renewals.
void swapped_addresses(Deployment& deployment) {
  World& world = deployment.world();
  Sockets& sockets = world.kernel.sockets();
  const MemberHost& leader = *std::ranges::max_element(
      world.members, {}, [](const MemberHost& each) { return each.progress().is_leader.load(); });
  const MemberHost& second = *deployment.others(leader).front();
  const MemberHost& third = *deployment.others(leader).back();
  deployment.add_lease_holder(third);
  deployment.wait(1500);
  sockets.reassign_address(leader.host(), second.host());
  sockets.reassign_address(second.host(), leader.host());
  sockets.reset_connections(third.host());
  const auto ttl_ms = static_cast<uint64_t>(deployment.options().lease_ttl_s) * 1000;
  deployment.wait(ttl_ms / 3);
  sockets.heal();
  deployment.wait(ttl_ms * 2 / 3);
  deployment.finish();
}

// Like etcdutl, this restore records no parent history. It has another cluster ID.
void restore_without_one_host(Deployment& deployment) {
  World& world = deployment.world();
  MemberHost& lost = deployment.any_member();
  const int64_t revision = lost.store().view()->revision();
  const std::string backup = save_backup(lost.backend());
  deployment.wait(2500);
  world.promised_from_ms = kNever;
  for (MemberHost& member : world.members) deployment.kill(member);
  const std::vector<MemberHost*> restored = deployment.others(lost);
  const std::string peers = peer_entry(*restored.front()) + "," + peer_entry(*restored.back());
  for (MemberHost* member : restored) {
    member->replace_disk(restore_backup(backup, member->name(), peers, "restored", 0));
  }
  deployment.wait(100);
  deployment.begin_epoch(revision, {});
  for (MemberHost* member : restored) {
    // Proxies first see the restored members either before or after these have a history.
    if (world.kernel.one_in(2))
      world.kernel.sockets().refuse(world.proxies.front().host(), member->host());
    deployment.start(*member);
  }
  for (const MemberHost* member : restored) {
    deployment.require("a new history",
                       [&] { return member->ready() && member->history_id() != 0; });
  }
  world.kernel.sockets().heal();
  deployment.redirect_proxies();
  deployment.wait(2500);
  deployment.await_clients();
}

}  // namespace

AddressIncident choose_address_incident(uint64_t number) {
  constexpr Deployment::Options kThree{.lease_ttl_s = 10, .members = 3};
  static constexpr AddressIncident kAll[] = {
      {"reused address in an outage", reused_address_in_an_outage, kThree},
      {"remembered address",
       remembered_address,
       {.lease_ttl_s = 10, .members = 1, .sole_endpoint = "host-1"}},
      {"reused address of a shared name",
       reused_address_in_an_outage,
       {.lease_ttl_s = 10, .members = 3, .sole_endpoint = kSharedName}},
      {"restore without one host", restore_without_one_host, kThree},
      {"reused address of one member", reused_address_of_one_member, kThree},
      {"swapped addresses", swapped_addresses, kThree},
      {"name moves to another cluster",
       name_moves_to_another_cluster<false>,
       {.members = 3, .sole_endpoint = kSharedName, .proxy_flag = "--threads=4"}},
      {"wrong backend of a load balancer",
       wrong_backend_of_a_load_balancer,
       {.lease_ttl_s = 60, .members = 1, .sole_endpoint = "host-1", .proxy_flag = "--threads=4"}},
      {"frozen member behind a name, with rare probes",
       frozen_member,
       {.lease_ttl_s = 10,
        .members = 3,
        .sole_endpoint = kSharedName,
        .proxy_flag = "--health-check-interval=10s"}},
      {"load balancer moves",
       load_balancer_moves,
       {.lease_ttl_s = 60, .members = 1, .sole_endpoint = "host-1", .proxy_flag = "--threads=4"}},
      {"stalled member", stalled_member, kThree},
      {"preferred wrong backend",
       preferred_wrong_backend,
       {.lease_ttl_s = 60, .members = 1, .sole_endpoint = "host-1", .proxy_flag = "--threads=4"}},
      {"restored copy at one address of a shared name",
       restored_copy_at_one_address,
       {.lease_ttl_s = 10, .members = 3, .sole_endpoint = kSharedName}},
      {"name moves to another cluster, with early edits of the endpoints",
       name_moves_to_another_cluster<true>,
       {.members = 3, .sole_endpoint = kSharedName, .proxy_flag = "--threads=4"}},
  };
  return kAll[number % std::size(kAll)];
}

}  // namespace gatehouse::system_sim
