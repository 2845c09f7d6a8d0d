#include "tests/sim/system/deployment.h"

#include <algorithm>
#include <optional>

#include "proto/rpc.pb.h"

namespace gatehouse::system_sim {
namespace {

constexpr HostId kFirstProxy = 11;
constexpr uint64_t kPollMs = 20;
// After all faults have ended: reconnection back-off, elections, reloads of mirrors, and the audit
// of service records, which runs once in two TTLs.
constexpr uint64_t kRecoveryMs = 30'000;

}  // namespace

Deployment::Deployment(World& world, const Options& options)
    : world_(world), kernel_(world.kernel), sync_ms_(kernel_.between(1, 8)) {
  kernel_.sockets().set_max_delay(kernel_.one_in(3) ? kernel_.between(2, 10) : 1);
  const HostId members = kernel_.one_in(12) ? 5 : 3;
  description_ = std::to_string(members) + " members";
  for (HostId host = 1; host <= members; ++host) {
    const MemberHost& member = world_.members.emplace_back(kernel_, host);
    initial_cluster_ += (host == 1 ? "" : ",") + member.name() + "=" + url_of(host, kPeerPort);
    operator_sessions_.emplace_back(world_, host, "root");
  }
  member_flags_ = {"--initial-cluster=" + initial_cluster_, "--bcrypt-cost=4",
                   "--strict-reconfig-check=false", "--enable-grpc-gateway=false"};
  if (kernel_.one_in(4)) {
    member_flags_.insert(member_flags_.end(),
                         {"--snapshot-count=30", "--snapshot-catchup-entries=5"});
    description_ += " with frequent snapshots";
  }
  if (options.autopilot) {
    member_flags_.emplace_back("--autopilot");
    description_ += ", --autopilot";
  }
  add_proxy(kFirstProxy, options);
  if (kernel_.one_in(10)) add_proxy(kFirstProxy + 1, options);
  repair();
}

void Deployment::add_proxy(HostId host, const Options& options) {
  Flags flags = {kernel_.one_in(4) ? "--threads=2" : "--threads=1"};
  const bool mirrors = !kernel_.one_in(6);
  if (mirrors) flags.push_back(std::string("--mirror=") + (kernel_.one_in(5) ? "*" : kAreas[0]));
  const bool has_account = options.with_users && !kernel_.one_in(4);
  if (has_account) flags.push_back(std::string("--user=root:") + kPassword);
  const bool disk_copies = mirrors && kernel_.one_in(2);
  description_ += disk_copies ? "; proxy --mirror-dir" : "; proxy";
  for (const std::string& flag : flags) description_ += " " + flag;

  std::string endpoints;
  for (const MemberHost& member : world_.members) {
    endpoints += (endpoints.empty() ? "" : ",") + url_of(member.host(), kClientPort);
  }
  flags.insert(flags.end(), {"--endpoints=" + endpoints, "--services-address=" + ip_of(host),
                             "--services-ttl=" + std::to_string(options.lease_ttl_s) + "s"});
  const ProxyHost& proxy = world_.proxies.emplace_back(kernel_, host, flags, disk_copies);

  Session& root = sessions_.emplace_back(world_, host, "root");
  // Most seeds have a light load, which keeps them cheap.
  const uint64_t interval_ms =
      kernel_.one_in(10) ? kernel_.between(80, 200) : kernel_.between(300, 600);
  clients_.push_back(make_writer(root, interval_ms));
  clients_.push_back(make_reader(root, interval_ms));
  clients_.push_back(make_lease_holder(root, options.lease_ttl_s));
  for (const char* area : kAreas) add_watcher(root, area);
  add_watcher(root, std::string(kAreas[0]) + kAccess[0]);
  if (has_account || !options.with_users) {
    clients_.push_back(make_service_observer(world_, proxy, options.lease_ttl_s));
  }
  if (!options.with_users) return;
  Session& other = sessions_.emplace_back(world_, host, kernel_.one_in(2) ? "guest" : "");
  clients_.push_back(make_reader(other, 300));
  for (const char* access : kAccess) {
    add_watcher(other, std::string(kAreas[0]) + access);
  }
}

void Deployment::add_watcher(Session& session, const std::string& prefix) {
  clients_.push_back(make_watcher(session, prefix));
  ++watchers_[session.server()];
}

void Deployment::wait(uint64_t ms) {
  wait_until(ms, [] { return false; });
}

bool Deployment::wait_until(uint64_t limit_ms, const std::function<bool()>& condition) {
  const uint64_t end_ms = kernel_.now_ms() + limit_ms;
  for (;;) {
    world_.history();
    check_exits();
    if (kernel_.failure()) return false;
    if (condition()) return true;
    if (kernel_.now_ms() >= end_ms) return false;
    kernel_.run_for(std::min(kPollMs, end_ms - kernel_.now_ms()));
  }
}

void Deployment::check_exits() {
  for (MemberHost& member : world_.members) {
    member.supervise();
    if (member.exit_status().ok()) continue;
    const std::string what = member.name() + " exited: " + member.exit_status().message();
    if (&member != may_exit_) return kernel_.fail_safety("healthy member " + what);
    kernel_.note(what);
    kill(member);
  }
}

void Deployment::repair() {
  kernel_.note("repair");
  kernel_.sockets().heal();
  for (MemberHost& member : world_.members) {
    kernel_.freeze(member.host(), false);
    member.set_sync_time(sync_ms_);
  }
  for (MemberHost& member : world_.members) start(member);
  for (ProxyHost& proxy : world_.proxies) {
    kernel_.freeze(proxy.host(), false);
    if (!proxy.running()) proxy.start();
  }
}

void Deployment::await_recovery() {
  const uint64_t since_ms = kernel_.now_ms();
  const int64_t revision = world_.history().revision();
  std::string waiting_for;
  const bool recovered = wait_until(kRecoveryMs, [&] {
    for (const MemberHost& member : world_.members) {
      if (member.running() && member.ready() && member.store().view()->revision() > revision)
        continue;
      waiting_for = member.name();
      return false;
    }
    for (const auto& client : clients_) {
      if (client->recovered(since_ms)) continue;
      waiting_for = client->describe();
      return false;
    }
    return true;
  });
  if (!recovered) return kernel_.fail_progress(waiting_for + " did not recover");
  kernel_.note("recovered");
  world_.promised_from_ms = kernel_.now_ms();
}

void Deployment::compare_members() {
  if (kernel_.failure()) return;
  const Epoch& history = world_.history();
  for (const MemberHost& member : world_.members) {
    Ledger own;
    own.extend(*member.store().view(), 0);
    const std::vector<Change>& changes = own.current().changes;
    const auto same = [](const Change& a, const Change& b) {
      return a.revision == b.revision && a.key == b.key && a.record == b.record;
    };
    if (changes.size() > history.changes.size() ||
        !std::equal(changes.begin(), changes.end(), history.changes.begin(), same)) {
      kernel_.fail_safety("the history of " + member.name() + " differs from the cluster's");
    }
  }
}

MemberHost& Deployment::any_member() {
  return world_.members[kernel_.entropy().below(world_.members.size())];
}

MemberHost& Deployment::victim() {
  for (MemberHost& member : world_.members) {
    if (member.running() && member.progress().is_leader && kernel_.one_in(4)) return member;
  }
  return any_member();
}

void Deployment::start(MemberHost& member, bool join) {
  if (member.running() || member.joining() || kernel_.failure()) return;
  Flags flags = member_flags_;
  flags.push_back("--initial-cluster-token=" + token_);
  if (join) flags.emplace_back("--initial-cluster-state=existing");
  member.start(std::move(flags));
}

void Deployment::kill(MemberHost& member) {
  world_.history();  // it may be the only one that has applied its last changes
  member.kill();
}

template <typename Response, typename Request>
void Deployment::administer(std::string_view path, const Request& request,
                            std::string_view done_already) {
  constexpr uint64_t kTimeoutMs = 1000;
  const uint64_t end_ms = kernel_.now_ms() + kRecoveryMs;
  while (!kernel_.failure()) {
    const auto result = std::make_shared<std::optional<Status>>();
    operator_sessions_[any_member().host() - 1].call<Response>(
        path, request, kTimeoutMs,
        [result](const Status& status, const Response&) { *result = status; });
    if (!wait_until(2 * kTimeoutMs, [&] { return result->has_value(); })) continue;
    const Status& status = **result;
    if (status.ok() || (!done_already.empty() && status.message().ends_with(done_already))) {
      return kernel_.note(path);
    }
    if (kernel_.now_ms() > end_ms)
      kernel_.fail_progress(std::string(path) + ": " + status.message());
  }
}

void Deployment::remove(uint64_t id) {
  etcdserverpb::MemberRemoveRequest request;
  request.set_id(id);
  administer<etcdserverpb::MemberRemoveResponse>("/etcdserverpb.Cluster/MemberRemove", request,
                                                 "member not found");
}

void Deployment::remove_and_add(const MemberHost& member, uint64_t id) {
  remove(id);
  // A member that has not applied the removal would answer that the URL exists.
  wait(300);
  etcdserverpb::MemberAddRequest add;
  add.add_peerurls(url_of(member.host(), kPeerPort));
  administer<etcdserverpb::MemberAddResponse>("/etcdserverpb.Cluster/MemberAdd", add,
                                              "Peer URLs already exists");
  wait(300);
}

void Deployment::restore(const std::string& backup, int64_t revision, bool new_token) {
  kernel_.note("restore", 0, static_cast<uint64_t>(revision), new_token);
  if (new_token) token_ += "+";
  for (MemberHost& member : world_.members) {
    member.replace_disk(restore_backup(backup, member.name(), initial_cluster_, token_));
  }
  world_.ledger.restore(revision);
  world_.acknowledged = revision;

  std::set<HostId> mirrored;
  for (const ProxyHost& proxy : world_.proxies) {
    if (proxy.mirror_watchers() == watchers_[proxy.host()]) mirrored.insert(proxy.host());
  }
  for (const auto& client : clients_) client->on_restore(mirrored);
}

void Deployment::create_users() {
  for (const char* name : {"root", "guest"}) {
    etcdserverpb::AuthUserAddRequest user;
    user.set_name(name);
    user.set_password(kPassword);
    administer<etcdserverpb::AuthUserAddResponse>("/etcdserverpb.Auth/UserAdd", user, "exists");
    etcdserverpb::AuthRoleAddRequest role;
    role.set_name(name);
    administer<etcdserverpb::AuthRoleAddResponse>("/etcdserverpb.Auth/RoleAdd", role, "exists");
    etcdserverpb::AuthUserGrantRoleRequest grant;
    grant.set_user(name);
    grant.set_role(name);
    administer<etcdserverpb::AuthUserGrantRoleResponse>("/etcdserverpb.Auth/UserGrantRole", grant);
  }
  for (const char* area : kAreas) {
    etcdserverpb::AuthRoleGrantPermissionRequest grant;
    grant.set_name("guest");
    grant.mutable_perm()->set_key(std::string(area) + kAccess[0]);
    grant.mutable_perm()->set_range_end(prefix_end(grant.perm().key()));
    administer<etcdserverpb::AuthRoleGrantPermissionResponse>(
        "/etcdserverpb.Auth/RoleGrantPermission", grant);
  }
}

void Deployment::enable_auth() {
  administer<etcdserverpb::AuthEnableResponse>("/etcdserverpb.Auth/AuthEnable",
                                               etcdserverpb::AuthEnableRequest());
  // Members check a new watch against their own state, so all of them must have applied it.
  wait(100);
  world_.auth_enabled_ms = kernel_.now_ms();
}

void Deployment::raise_corrupt(uint64_t id) {
  etcdserverpb::AlarmRequest alarm;
  alarm.set_action(etcdserverpb::AlarmRequest::ACTIVATE);
  alarm.set_alarm(etcdserverpb::CORRUPT);
  alarm.set_memberid(id);
  administer<etcdserverpb::AlarmResponse>("/etcdserverpb.Maintenance/Alarm", alarm);
}

void Deployment::put(const std::string& key, const std::string& value) {
  etcdserverpb::PutRequest request;
  request.set_key(key);
  request.set_value(value);
  administer<etcdserverpb::PutResponse>("/etcdserverpb.KV/Put", request);
}

void Deployment::write_directly(uint64_t count) {
  for (uint64_t i = 0; i < count; ++i) {
    const std::string key = std::string(kAreas[kernel_.between(0, 1)]) + kAccess[i % 2] + "0";
    put(key, std::to_string(kernel_.entropy().next()));
  }
}

}  // namespace gatehouse::system_sim
