#include "tests/sim/system/deployment.h"

#include <algorithm>
#include <utility>

#include "etcd/key_value.h"
#include "tests/sim/system/backup_checks.h"
#include "tests/sim/system/liar.h"
#include "tests/sim/system/watch_streams.h"

namespace gatehouse::system_sim {
namespace {

constexpr HostId kFirstProxy = 11;
constexpr uint64_t kPollMs = 20;

}  // namespace

Deployment::Deployment(World& world, const Options& options)
    : world_(world), kernel_(world.kernel), options_(options), sync_ms_(kernel_.between(1, 8)) {
  // Only near members let concurrent reads use automatic mirrors while keys are written.
  const uint64_t min_delay_ms = kernel_.one_in(3) ? 0 : 1;
  kernel_.sockets().set_delays(min_delay_ms, kernel_.one_in(3) ? kernel_.between(2, 10) : 1);
  const HostId usual = kernel_.one_in(12) ? 5 : 3;
  const HostId members = options.members != 0 ? options.members : usual;
  description_ = std::to_string(members) + " members";
  for (HostId host = 1; host <= members; ++host) {
    const MemberHost& member = world_.members.emplace_back(kernel_, host, world_.bucket);
    initial_cluster_ += (host == 1 ? "" : ",") + member.name() + "=" + url_of(host, kPeerPort);
    operator_sessions_.emplace_back(world_, host, "root");
    if (options.wrong_clocks) kernel_.set_clock_ahead(host, kernel_.between(0, 4) * 10'000);
  }
  member_flags_ = {"--initial-cluster=" + initial_cluster_, "--bcrypt-cost=4",
                   "--strict-reconfig-check=false", "--enable-grpc-gateway=false"};
  // Rare commits are cheaper, and leave more of the WAL to replay after a crash.
  if (!kernel_.one_in(8)) member_flags_.emplace_back("--backend-batch-interval=3s");
  add_features();
  if (options.grown) {
    MemberHost& founder = world_.members.front();
    start(founder);
    require("the founder to know its history", [&] { return founder.ready(); });
    wait(200);
    first_copy_ = founder.copy_disk();
    grow_from(founder);
  }
  add_proxy(kFirstProxy, options);
  if (kernel_.one_in(10)) add_proxy(kFirstProxy + 1, options);
  repair();
}

void Deployment::add_features() {
  const auto add = [this](bool wanted, const std::string& name, const Flags& flags) {
    kernel_.count("seeds with/" + name, wanted ? 1 : 0);
    if (!wanted) return;
    description_ += ", " + name;
    add_member_flags(flags);
  };
  add(options_.autopilot, "autopilot", {"--autopilot"});
  add(options_.assume_copy, "assume-copy", {"--autopilot-assume-copy"});
  add(options_.grown, "growth from one member", {});
  add(options_.short_log, "frequent snapshots",
      {"--snapshot-count=30", "--snapshot-catchup-entries=5"});
  add(options_.compaction, "compaction",
      {"--auto-compaction-retention=2s", "--compaction-batch-limit=3"});
  add(options_.hash_checks, "hash checks",
      {"--corrupt-check-time=1500ms", "--feature-gates=CompactHashCheck=true",
       "--compact-hash-check-time=2s"});
  add(options_.quota, "quota", {"--quota-backend-bytes=" + std::to_string(quota_bytes())});
  add(options_.slow_clients, "slow clients", {});
  add(options_.watch_streams, "watch streams", {"--watch-progress-notify-interval=300ms"});
  if (options_.watch_streams) add_watch_streams();
  add(options_.backup, "backup",
      {"--backup-to=/backup",
       "--backup-snapshot-interval=" + std::to_string(options_.backup_interval_s) + "s",
       "--backup-retention=" + std::to_string(options_.backup_retention_s) + "s"});
  if (options_.backup) {
    clients_.push_back(make_backup_observer(world_, options_.backup_retention_s * 1000));
  }
  if (options_.slow_clients) {
    const HostId server = kernel_.one_in(2) ? kFirstProxy : any_member().host();
    Session& session = sessions_.emplace_back(world_, server, "root");
    add_watcher(session, kBulkPrefix);
    clients_.push_back(make_slow_reader(session));
  }
}

void Deployment::add_watch_streams() {
  const auto add = [this](HostId server, ResumeRule rule) {
    Session& session = sessions_.emplace_back(world_, server, "root");
    clients_.push_back(make_watch_stream(session, rule, options_.compaction));
  };
  add(kFirstProxy, ResumeRule::kGo);
  add(kFirstProxy, ResumeRule::kNode);
  const HostId member = any_member().host();
  add(member, kernel_.one_in(2) ? ResumeRule::kGo : ResumeRule::kNode);
  const HostId server = kernel_.one_in(2) ? kFirstProxy : any_member().host();
  clients_.push_back(make_stream_writer(sessions_.emplace_back(world_, server, "root")));
}

void Deployment::add_member_flags(const Flags& flags) {
  member_flags_.insert(member_flags_.end(), flags.begin(), flags.end());
}

void Deployment::add_proxy(HostId host, const Options& options) {
  // The watch streams need small, short-lived mirrors to reach the situations that they check.
  const bool defaults = !options.watch_streams && kernel_.one_in(4);
  kernel_.count("proxies with/default flags", defaults ? 1 : 0);
  Flags flags;
  if (!defaults) flags.emplace_back(kernel_.one_in(4) ? "--threads=2" : "--threads=1");
  const bool mirrors = !defaults && !kernel_.one_in(6);
  if (options.watch_streams) {
    flags.insert(flags.end(), {std::string("--mirror=") + kAreas[0] + "," + kConfiguredStreamPrefix,
                               kStreamMirrorLimitFlag, "--mirror-idle-timeout=1s"});
    if (kernel_.one_in(4)) flags.emplace_back("--mirror-by-use=false");
  } else if (mirrors) {
    flags.push_back(std::string("--mirror=") + (kernel_.one_in(5) ? "*" : kAreas[0]));
  }
  const bool has_account = !defaults && options.with_users && !kernel_.one_in(4);
  if (has_account) flags.push_back(std::string("--user=root:") + kPassword);
  if (!defaults && kernel_.one_in(2)) flags.emplace_back("--mirror-borrow-for-watches");
  if (mirrors && kernel_.one_in(2)) flags.emplace_back("--mirror-dir=/mirrors");
  const bool follows_services = !defaults && (has_account || !options.with_users) &&
                                !options.watch_streams && kernel_.one_in(2);
  if (follows_services) {
    flags.insert(flags.end(), {"--dns-addr=127.0.0.1:53", "--dns-zones=cluster.local"});
    if (has_account) flags.emplace_back("--dns-public");
  }
  if (options.proxy_flag != nullptr) flags.emplace_back(options.proxy_flag);
  description_ += "; proxy";
  for (const std::string& flag : flags) description_ += " " + flag;

  std::string endpoints;
  for (const MemberHost& member : world_.members) {
    endpoints += (endpoints.empty() ? "" : ",") + url_of(member.host(), kClientPort);
  }
  if (options.sole_endpoint != nullptr) {
    endpoints = options.sole_endpoint + (":" + std::to_string(kClientPort));
  }
  flags.insert(flags.end(), {"--endpoints=" + endpoints,
                             "--listen-addr=" + ip_of(host) + ":" + std::to_string(kClientPort),
                             "--services-address=" + ip_of(host),
                             "--services-ttl=" + std::to_string(options.lease_ttl_s) + "s"});
  ProxyHost& proxy = world_.proxies.emplace_back(kernel_, host, flags);
  if (follows_services) {
    clients_.push_back(make_template_observer(world_, proxy));
    clients_.push_back(make_dns_observer(world_, proxy));
  }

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

void Deployment::add_lease_holder(const MemberHost& member) {
  Session& session = sessions_.emplace_back(world_, member.host(), "root");
  // A repeated renewal would get another connection to the leader, and hide a fault of the first.
  clients_.push_back(make_lease_holder(session, options_.lease_ttl_s, /*repeats=*/false));
}

void Deployment::wait(uint64_t ms) {
  wait_until(ms, [] { return false; });
}

bool Deployment::wait_until(uint64_t limit_ms, const std::function<bool()>& condition) {
  const uint64_t end_ms = kernel_.now_ms() + limit_ms;
  for (;;) {
    world_.history();
    check_members();
    if (kernel_.failure()) return false;
    if (condition()) return true;
    if (kernel_.now_ms() >= end_ms) return false;
    if (kernel_.now_ms() >= next_redirect_ms_) {
      next_redirect_ms_ = kernel_.now_ms() + 1000;
      for (ProxyHost& proxy : world_.proxies) proxy.set_endpoints_again();
    }
    kernel_.run_for(std::min(kPollMs, end_ms - kernel_.now_ms()));
  }
}

void Deployment::require(const std::string& what, const std::function<bool()>& condition) {
  if (!wait_until(kRecoveryMs, condition)) kernel_.fail_progress("expected " + what);
}

void Deployment::check_members() {
  for (MemberHost& member : world_.members) {
    const auto corrupt = [](const alarm::Alarm& alarm) { return alarm.type == alarm::kCorrupt; };
    if (!ever_damaged_ && member.running() && std::ranges::any_of(member.alarms(), corrupt)) {
      kernel_.fail_safety("CORRUPT was raised although no data is damaged");
    }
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
  world_.bucket.set_fault(Bucket::Fault::kNone);
  world_.slow_clients_paused = false;
  world_.watch_churn = false;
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
  check_history_ids();
  kernel_.note("recovered");
  world_.promised_from_ms = kernel_.now_ms();
}

void Deployment::await_clients() {
  const uint64_t since_ms = kernel_.now_ms();
  for (const auto& client : clients_) {
    require(client->describe() + " to recover", [&] { return client->recovered(since_ms); });
  }
}

void Deployment::finish() {
  repair();
  await_recovery();
  wait(500);
  compare_members();
}

void Deployment::check_history_ids() {
  const auto knows = [](const MemberHost& each) {
    return each.running() && each.history_id() != 0;
  };
  require("all members to know their history",
          [&] { return std::ranges::all_of(world_.members, knows); });
  if (kernel_.failure()) return;
  for (const MemberHost& member : world_.members) {
    history_ids_.emplace(world_.ledger.epoch(), member.history_id());
    for (const auto& [epoch, id] : history_ids_) {
      if ((epoch == world_.ledger.epoch()) == (id == member.history_id())) continue;
      kernel_.fail_safety(member.name() + " has the wrong history ID");
    }
  }
}

void Deployment::compare_members() {
  if (kernel_.failure()) return;
  const Epoch& history = world_.history();
  for (const MemberHost& member : world_.members) {
    if (!member.running() || !history.matches(*member.store().view())) {
      kernel_.fail_safety("the history of " + member.name() + " differs from the cluster's");
    }
  }
  const bool sound = !ever_damaged_ && world_.ledger.epoch() == 0 && world_.strangers.empty() &&
                     !kernel_.counts().contains(kOmittedEvents);
  for (const ProxyHost& proxy : world_.proxies) {
    if (sound && proxy.running() && proxy.metric_sum(kLostEventsMetric) > 0) {
      kernel_.fail_safety(proxy.name() + " reports a lost event, although none was lost");
    }
  }
  // Clients check their answers against the ledger, so this covers everything that they received.
  for (size_t epoch = 0; epoch <= world_.ledger.epoch(); ++epoch) {
    for (const Change& change : world_.ledger.at(epoch).changes) {
      const auto contains = [&](const char* prefix) { return change.key.starts_with(prefix); };
      if (std::ranges::none_of(kAreas, contains) && !contains(kBulkPrefix)) continue;
      etcd::KeyValue pair;
      if (change.record.empty()) continue;
      if (!etcd::parse_key_value(change.record, pair) ||
          !world_.written.contains({change.key, std::string(pair.value)})) {
        kernel_.fail_safety(change.key + " has a value that nobody wrote");
      }
    }
  }
}

void Deployment::check_backup(bool recovered) {
  if (!options_.backup || (damaged_ && !recovered)) return;
  if (std::exchange(damaged_, false)) {
    // A member that diverged with valid checksums may have uploaded its database.
    backup_trusted_from_ms_ = kernel_.unix_ms();
    require("a backup snapshot after the repair", [&] {
      return std::ranges::any_of(catalog_of(world_.bucket.objects()), [&](const auto& each) {
        return !each.snapshots.empty() &&
               each.snapshots.back().point.time_ms >= backup_trusted_from_ms_;
      });
    });
  }
  check_backup_restores(world_, backup_trusted_from_ms_);
}

MemberHost& Deployment::any_member() {
  return world_.members[kernel_.entropy().below(world_.members.size())];
}

std::vector<MemberHost*> Deployment::others(const MemberHost& member) {
  std::vector<MemberHost*> all;
  for (MemberHost& each : world_.members) {
    if (&each != &member) all.push_back(&each);
  }
  return all;
}

void Deployment::isolate(const MemberHost& member) {
  kernel_.note("partition from members", member.host());
  for (const MemberHost* other : others(member)) {
    kernel_.sockets().partition(member.host(), other->host());
  }
}

MemberHost& Deployment::victim() {
  for (MemberHost& member : world_.members) {
    if (member.running() && member.progress().is_leader && kernel_.one_in(4)) return member;
  }
  return any_member();
}

void Deployment::start(MemberHost& member, bool join, const Flags& extra) {
  if (member.alive() || kernel_.failure()) return;
  Flags flags = member_flags_;
  flags.insert(flags.begin(), "--initial-cluster-token=" + token_);
  if (join || (options_.grown && member.host() != 1)) {
    flags.emplace_back("--initial-cluster-state=existing");
  } else if (options_.grown) {
    flags.push_back("--initial-cluster=m1=" + url_of(1, kPeerPort));
  }
  for (const std::string& flag : extra) {
    if (flag.ends_with('=')) {  // without a value, it removes the flag
      std::erase_if(flags, [&](const std::string& each) { return each.starts_with(flag); });
    } else {
      flags.push_back(flag);
    }
  }
  member.start(flags);
  require(member.name() + " to start",
          [&] { return member.running() || member.joining() || !member.alive(); });
}

void Deployment::kill(MemberHost& member) {
  world_.history();  // it may be the only one that has applied its last changes
  member.kill();
}

void Deployment::add_background_faults() {
  world_.watch_churn = true;
  if (options_.backup) world_.bucket.set_fault(static_cast<Bucket::Fault>(kernel_.between(0, 5)));
  if (!options_.slow_clients) return;
  kernel_.count("fault/clients paused");
  world_.slow_clients_paused = true;
  for (size_t i = 0; i < kBulkKeys; ++i) {
    put(bulk_key(i), std::to_string(kernel_.now_ms()).append(kBulkValueBytes, 'b'));
  }
}

std::string Deployment::damage(MemberHost& member, const std::string& key) {
  std::string value = "intact " + std::to_string(kernel_.now_ms());
  put(key, value);
  const int64_t revision = world_.history().revision();
  require("the write to be applied", [&] { return member.store().view()->revision() >= revision; });
  if (kernel_.failure()) return value;
  const Status committed = member.backend().commit();
  CHECK(committed.ok());
  write_directly(1);  // readers get a view of the file instead of the write buffer
  wait(100);
  kernel_.note("a byte changes", member.host());
  kernel_.count("fault/byte changed");
  change_stored_value(member.disk(), value);
  return value;
}

void Deployment::dismiss_clients() {
  world_.promised_from_ms = kNever;
  for (const auto& client : clients_) client->dismiss();
  for (ProxyHost& proxy : world_.proxies) proxy.stop(/*crash=*/true);
  // Leases that nobody renews any more must not expire in the middle of what follows.
  wait(static_cast<uint64_t>(options_.lease_ttl_s + 2) * 1000);
}

}  // namespace gatehouse::system_sim
