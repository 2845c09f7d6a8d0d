// The commands that an operator sends to a Deployment.
#include <algorithm>
#include <optional>

#include "member/membership/history_file.h"
#include "proto/autopilot_service.pb.h"
#include "proto/rpc.pb.h"
#include "tests/sim/system/deployment.h"

namespace gatehouse::system_sim {

template <typename Response, typename Request>
void Deployment::administer(std::string_view path, const Request& request,
                            std::string_view done_already, const MemberHost* only) {
  constexpr uint64_t kTimeoutMs = 1000;
  const uint64_t end_ms = kernel_.now_ms() + kRecoveryMs;
  while (!kernel_.failure()) {
    const auto result = std::make_shared<std::optional<Status>>();
    operator_sessions_[(only != nullptr ? *only : any_member()).host() - 1].call<Response>(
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

void Deployment::restore(const std::string& backup, int64_t revision, bool new_token,
                         int64_t bump) {
  kernel_.note("restore", 0, static_cast<uint64_t>(revision), new_token);
  if (new_token) token_ += "+";
  // A cluster that has grown has the ID of its founder's configuration.
  if (new_token || options_.grown) redirect_proxies();
  for (MemberHost& member : world_.members) {
    member.replace_disk(restore_backup(backup, member.name(), initial_cluster_, token_,
                                       bump != 0 ? revision + bump : 0));
    if (kernel_.one_in(3)) continue;  // by etcdutl, which writes no record
    membership::HistoryRecord record;
    record.history = etcd::History().child(etcd::History::Origin::kRestored, revision);
    record.start_index = world_.members.size();
    const Status written = membership::HistoryFile(member.disk(), "/data/member").write(record);
    CHECK(written.ok());
  }
  if (bump != 0) {
    // No watcher is restarted: the bump must cancel them all.
    world_.ledger.restore(revision, bump);
    world_.acknowledged = revision + bump;
    return;
  }
  std::set<HostId> mirrored;
  for (const ProxyHost& proxy : world_.proxies) {
    if (proxy.mirror_watchers() == watchers_[proxy.host()]) mirrored.insert(proxy.host());
  }
  begin_epoch(revision, mirrored);
}

void Deployment::begin_epoch(int64_t revision, const std::set<HostId>& mirrored) {
  world_.ledger.restore(revision);
  world_.acknowledged = revision;
  for (const auto& client : clients_) client->on_restore(mirrored);
}

void Deployment::grow_from(const MemberHost& first) {
  for (MemberHost* member : others(first)) {
    kill(*member);
    member->replace_disk(empty_disk());
    world_.strangers.erase(member->host());
  }
  std::string list = "--initial-cluster=" + first.name() + "=" + url_of(first.host(), kPeerPort);
  for (MemberHost* member : others(first)) {
    etcdserverpb::MemberAddRequest add;
    add.add_peerurls(url_of(member->host(), kPeerPort));
    administer<etcdserverpb::MemberAddResponse>("/etcdserverpb.Cluster/MemberAdd", add,
                                                "Peer URLs already exists", &first);
    wait(300);
    list += "," + member->name() + "=" + add.peerurls(0);
    start(*member, /*join=*/true, {list});
    require(member->name() + " to join", [&] { return member->ready(); });
  }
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

void Deployment::put(const std::string& key, const std::string& value,
                     std::string_view accepted_error) {
  if (key.starts_with('/')) world_.written.emplace(key, value);
  etcdserverpb::PutRequest request;
  request.set_key(key);
  request.set_value(value);
  administer<etcdserverpb::PutResponse>("/etcdserverpb.KV/Put", request, accepted_error);
}

void Deployment::write_directly(uint64_t count) {
  for (uint64_t i = 0; i < count; ++i) {
    const std::string key = std::string(kAreas[kernel_.between(0, 1)]) + kAccess[i % 2] + "0";
    put(key, std::to_string(kernel_.entropy().next()));
  }
}

void Deployment::delete_if_equal(const std::string& key, const std::string& value) {
  etcdserverpb::TxnRequest request;
  etcdserverpb::Compare& compare = *request.add_compare();
  compare.set_key(key);
  compare.set_target(etcdserverpb::Compare::VALUE);
  compare.set_value(value);
  request.add_success()->mutable_request_delete_range()->set_key(key);
  administer<etcdserverpb::TxnResponse>("/etcdserverpb.KV/Txn", request);
}

int64_t Deployment::compact() {
  etcdserverpb::CompactionRequest request;
  request.set_revision(world_.history().revision());
  request.set_physical(true);
  administer<etcdserverpb::CompactionResponse>("/etcdserverpb.KV/Compact", request, "compacted");
  return request.revision();
}

void Deployment::reclaim_space(const std::string& prefix) {
  etcdserverpb::DeleteRangeRequest remove;
  remove.set_key(prefix);
  remove.set_range_end(prefix_end(prefix));
  administer<etcdserverpb::DeleteRangeResponse>("/etcdserverpb.KV/DeleteRange", remove);
  const int64_t revision = compact();
  for (const MemberHost& member : world_.members) {
    require("the compaction to remove the deleted values", [&] {
      if (!member.running() || member.store().view()->compacted() < revision) return false;
      Ledger rows;
      rows.extend(*member.store().view(), 0);
      return std::ranges::none_of(rows.current().changes, [&](const Change& row) {
        return row.key.starts_with(prefix) && !row.record.empty();
      });
    });
    administer<etcdserverpb::DefragmentResponse>("/etcdserverpb.Maintenance/Defragment",
                                                 etcdserverpb::DefragmentRequest(), {}, &member);
  }
}

void Deployment::command_autopilot(const std::string& method) {
  administer<gatehousepb::AutopilotStatus>("/gatehousepb.Autopilot/" + method,
                                           gatehousepb::AutopilotRequest());
}

void Deployment::disarm_alarms() {
  for (const MemberHost& member : world_.members) {
    if (!member.running()) continue;
    for (const alarm::Alarm& alarm : member.alarms()) {
      etcdserverpb::AlarmRequest request;
      request.set_action(etcdserverpb::AlarmRequest::DEACTIVATE);
      request.set_alarm(static_cast<etcdserverpb::AlarmType>(alarm.type));
      request.set_memberid(alarm.member);
      administer<etcdserverpb::AlarmResponse>("/etcdserverpb.Maintenance/Alarm", request);
    }
  }
}

}  // namespace gatehouse::system_sim
