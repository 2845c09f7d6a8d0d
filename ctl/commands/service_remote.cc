// service drain --remote and service resume --remote: another host, without the help of its proxy.
// proxy/host/registration/remote_drain.h is the other side.

#include <algorithm>
#include <chrono>
#include <map>
#include <set>
#include <thread>

#include "common/base/ascii.h"
#include "common/base/text_list.h"
#include "common/codec/json_writer.h"
#include "ctl/cli/progress.h"
#include "ctl/client/rpc.h"
#include "ctl/client/txn_reads.h"
#include "ctl/commands/families.h"
#include "ctl/commands/service_support.h"
#include "etcd/client/requests.h"
#include "etcd/errors.h"
#include "etcd/services/live_record.h"
#include "etcd/services/lost_record.h"

namespace gatehouse::ctl {
namespace {

// A host is known by its name and its address, because clones share a name.
struct RemoteHost {
  std::string name;
  std::string address;
  std::string drain_key;  // each group on the host has its own
  bool drained = false;
  std::vector<etcd::HostRecord> records;  // one for each of its proxies
  std::set<int64_t> leases;               // of those that are alive
};

// The addresses of instances, by the key of their record or marker.
using InstanceAddresses = std::map<std::string, std::set<std::string>>;

// `all` has the keys below ServiceKeys::hosts().
std::vector<RemoteHost> hosts_named(const etcd::ServiceKeys& keys,
                                    const etcdserverpb::RangeResponse& all,
                                    const std::string& name) {
  std::map<std::string, RemoteHost> hosts;  // by drain key
  std::map<std::string, int64_t> alive;     // the leases, by host ID; these keys sort first
  for (const mvccpb::KeyValue& pair : all.kvs()) {
    const std::string& key = pair.key();
    const std::string id = etcd::host_id_of(key);
    if (key.starts_with(keys.alive())) {
      alive[id] = pair.lease();
    } else if (key.starts_with(keys.drains())) {
      // The drain outlives the host's record.
      const std::string directory = key.substr(0, key.rfind('/'));
      const std::string own_name = directory.substr(directory.find_last_of(":/") + 1);
      if (!is_named({.host_name = own_name, .address = id}, name)) continue;
      hosts[key] = {.name = own_name, .address = id, .drain_key = key, .drained = true};
    } else if (const auto record = etcd::parse_host_record(key, pair.value())) {
      if (!is_named(*record, name)) continue;
      RemoteHost& host = hosts[keys.drain_key(*record)];
      host.name = record->host_name;
      host.address = record->address;
      host.drain_key = keys.drain_key(*record);
      if (alive.contains(id)) host.leases.insert(alive.at(id));
      host.records.push_back(*record);
    }
  }
  std::vector<RemoteHost> found;
  found.reserve(hosts.size());
  for (auto& [key, host] : hosts) found.push_back(std::move(host));
  return found;
}

// `found` gets one entry for each group of the host. A lost host counts, because it may be the one
// that is meant.
Exit find_remote_host(Client& client, const etcd::ServiceKeys& keys, const std::string& name,
                      bool to_drain, std::vector<RemoteHost>& found) {
  etcdserverpb::RangeResponse all;
  CTL_RETURN_IF_FAILED(
      read_hosts(client, keys, to_drain ? "drain --remote HOST" : "resume --remote HOST", all));
  found = hosts_named(keys, all, name);
  const auto can_be_meant = [to_drain](const RemoteHost& each) {
    return to_drain ? !each.records.empty() : each.drained;
  };
  if (std::ranges::any_of(found, can_be_meant)) std::erase_if(found, std::not_fn(can_be_meant));
  std::set<std::string> distinct;
  for (const RemoteHost& each : found) {
    distinct.insert(escape_cell(ascii::lower(each.name) + " at " + each.address));
  }
  if (distinct.size() == 1) return {};
  if (distinct.empty()) {
    return {kExitError, go_quote(name) + ": no such host is recorded below " + keys.hosts() +
                            "; see service hosts, and check --dns-prefix"};
  }
  return {kExitError, go_quote(name) + ": several hosts match: " +
                          join_with(std::vector(distinct.begin(), distinct.end()), ", ") +
                          "; give a name or an address that only one of them has"};
}

// Calls `run` with consecutive parts of `addresses`, each small enough for one transaction.
Status in_batches(const InstanceAddresses& addresses,
                  const std::function<Status(const InstanceAddresses&)>& run) {
  size_t size = 32;
  for (auto next = addresses.begin(); next != addresses.end();) {
    auto end = next;
    std::ranges::advance(end, static_cast<ptrdiff_t>(size), addresses.end());
    const Status status = run({next, end});
    if (etcd::errors::kTooManyOps.matches(status) && size > 1) {
      size /= 2;
      continue;
    }
    GATEHOUSE_RETURN_IF_ERROR(status);
    next = end;
  }
  return {};
}

Status read_batch(Client& client, const InstanceAddresses& batch,
                  etcdserverpb::TxnResponse& found) {
  etcdserverpb::TxnRequest reads;
  for (const auto& [key, addresses] : batch) client::then_get(reads, key);
  if (withstands_txn_reads(client)) return client.call(rpc::kTxn, reads, &found);
  for (const etcdserverpb::RequestOp& read : reads.success()) {
    GATEHOUSE_RETURN_IF_ERROR(client.call(rpc::kRange, read.request_range(),
                                          found.add_responses()->mutable_response_range()));
  }
  return {};
}

// Members check both branches of a transaction, and without a comparison never take the second.
Status check_write_permission(Client& client, const InstanceAddresses& records) {
  return in_batches(records, [&client](const InstanceAddresses& batch) {
    etcdserverpb::TxnRequest request;
    for (const auto& [key, addresses] : batch) {
      request.add_failure()->mutable_request_delete_range()->set_key(key);
    }
    etcdserverpb::TxnResponse response;
    return client.call(rpc::kTxn, request, &response);
  });
}

// Deletes the keys that still lead to their addresses; another host may have taken a name. Raises
// `ttl_s` to their longest DNS TTL.
Status delete_instances(Client& client, const InstanceAddresses& instances, uint32_t& ttl_s) {
  return in_batches(instances, [&](const InstanceAddresses& batch) {
    etcdserverpb::TxnResponse found;
    GATEHOUSE_RETURN_IF_ERROR(read_batch(client, batch, found));
    etcdserverpb::TxnRequest deletions;
    for (const auto& result : found.responses()) {
      for (const mvccpb::KeyValue& pair : result.response_range().kvs()) {
        const auto instance = etcd::parse_live_record(pair.value());
        if (!instance || !batch.at(pair.key()).contains(instance->address)) continue;
        etcdserverpb::TxnRequest& deletion = *deletions.add_success()->mutable_request_txn();
        client::if_has_value(deletion, pair.key(), pair.value());
        client::then_delete(deletion, pair.key());
        etcd::LiveRecord record;
        if (etcd::read_live_record(pair.value(), record).ok()) {
          ttl_s = std::max(ttl_s, record.ttl_s);
        }
      }
    }
    return deletions.success().empty() ? Status() : client.call(rpc::kTxn, deletions, &found);
  });
}

// A host's record lags behind new services, but their records are on its lease.
Status add_unlisted(Client& client, const etcd::ServiceKeys& keys, int64_t lease,
                    InstanceAddresses& records) {
  etcdserverpb::LeaseTimeToLiveResponse attached;
  GATEHOUSE_RETURN_IF_ERROR(
      client.call(rpc::kLeaseTimeToLive, client::lease_keys_request(lease), &attached));
  InstanceAddresses leased;
  for (const std::string& key : attached.keys()) {
    if (key.starts_with(keys.records())) leased.try_emplace(key);
  }
  return in_batches(leased, [&](const InstanceAddresses& batch) {
    etcdserverpb::TxnResponse found;
    GATEHOUSE_RETURN_IF_ERROR(read_batch(client, batch, found));
    for (const auto& result : found.responses()) {
      for (const mvccpb::KeyValue& pair : result.response_range().kvs()) {
        const auto instance = etcd::parse_live_record(pair.value());
        if (instance && pair.lease() == lease) records[pair.key()].insert(instance->address);
      }
    }
    return Status();
  });
}

Exit drain_remote_host(const Invocation& in, Client& client, const etcd::ServiceKeys& keys,
                       const RemoteHost& host, InstanceAddresses records) {
  etcdserverpb::TxnRequest put;
  const std::string& reason = in.flags.text("reason");
  client::then_put(put, host.drain_key, reason.empty() ? "drained from another machine" : reason,
                   0);
  etcdserverpb::TxnResponse response;
  CTL_RETURN_IF_ERROR(
      client.call(rpc::kTxn, put, &response).with_context("cannot write " + host.drain_key));
  for (const int64_t lease : host.leases) {
    CTL_RETURN_IF_ERROR(add_unlisted(client, keys, lease, records)
                            .with_context("the drain is incomplete, so repeat it: cannot list the "
                                          "keys of the host's lease"));
  }
  // The markers go first, because one without its record makes other hosts keep the instance.
  InstanceAddresses markers;
  for (const auto& [key, addresses] : records) markers[keys.marker_key(key)] = addresses;
  uint32_t ttl_s = 0;
  const Status unmarked = delete_instances(client, markers, ttl_s);
  const std::string incomplete = "the drain is incomplete, so repeat it: cannot delete below ";
  CTL_RETURN_IF_ERROR(
      delete_instances(client, records, ttl_s).with_context(incomplete + keys.records()));
  CTL_RETURN_IF_ERROR(unmarked.with_context(incomplete + keys.statuses()));
  if (in.flags.boolean("wait")) wait_for_dns_caches(ttl_s);
  return {};
}

// Until the host is listed as healthy.
Exit wait_for_remote_host(const Invocation& in, Client& client, const std::string& drain_key,
                          std::chrono::nanoseconds limit) {
  const auto deadline = std::chrono::steady_clock::now() + limit;
  const Waiting waiting("waiting for the checks to pass");
  const etcd::ServiceKeys keys(dns_prefix_of(in));
  while (true) {
    etcd::ServiceListing listing(dns_prefix_of(in), {.states = {"all"}});
    CTL_RETURN_IF_ERROR(read_listing(client, listing));
    std::string state = "not running";
    for (const etcd::ListedHost& each : listing.hosts()) {
      if (keys.drain_key(each.record) != drain_key) continue;
      if (each.state != "lost" && (state == "not running" || state == "healthy")) {
        state = each.state;
      }
    }
    if (state == "healthy") return {};
    if (std::chrono::steady_clock::now() >= deadline) {
      return {kExitError, "the remote drain has ended, but the host is " + state +
                              "; see service list --cluster --state all"};
    }
    std::this_thread::sleep_for(std::chrono::milliseconds(500));
  }
}

Exit resume_remote_host(const Invocation& in, Client& client, const RemoteHost& host) {
  if (!host.drained) {
    warn_escaped(host.name + " had no remote drain; a drain on the host itself must end there");
  }
  etcdserverpb::TxnRequest deletion;
  client::then_delete(deletion, host.drain_key);
  etcdserverpb::TxnResponse response;
  CTL_RETURN_IF_ERROR(
      client.call(rpc::kTxn, deletion, &response).with_context("cannot delete " + host.drain_key));
  if (!in.flags.boolean("wait")) return {};
  return wait_for_remote_host(in, client, host.drain_key,
                              in.flags.given("command-timeout") ? client.options().command_timeout
                                                                : std::chrono::minutes(2));
}

// Refuses a drain that would not last.
Exit check_drainable(const RemoteHost& host) {
  for (const etcd::HostRecord& record : host.records) {
    if (record.obeys_remote_drain) continue;
    return {kExitError,
            "the proxy of " + escape_cell(host.name) + " (release " + escape_cell(record.release) +
                ") would register its services again. It needs a release after 0.6.0, and "
                "permission to read " +
                escape_cell(host.drain_key) +
                ", which it notices within a minute. Or drain the host there"};
  }
  return {};
}

InstanceAddresses listed_records(const etcd::ServiceKeys& keys, const RemoteHost& host) {
  InstanceAddresses records;
  for (const etcd::HostRecord& record : host.records) {
    for (const auto& [path, instance] : record.instances) {
      if (instance.state != "refused") records[keys.record_key(path)].insert(instance.address);
    }
  }
  return records;
}

Exit change_remote_host(bool drained, Invocation& in, Client& client) {
  const etcd::ServiceKeys keys(dns_prefix_of(in));
  std::vector<RemoteHost> groups;
  CTL_RETURN_IF_FAILED(find_remote_host(client, keys, in.flags.text("remote"), drained, groups));
  for (const RemoteHost& each : groups) {
    if (drained) CTL_RETURN_IF_FAILED(check_drainable(each));
    CTL_RETURN_IF_ERROR(check_write_permission(client, listed_records(keys, each))
                            .with_context("the user must be allowed to write the host's records "
                                          "below " +
                                          keys.records()));
  }
  for (const RemoteHost& each : groups) {
    CTL_RETURN_IF_FAILED(drained
                             ? drain_remote_host(in, client, keys, each, listed_records(keys, each))
                             : resume_remote_host(in, client, each));
  }
  const RemoteHost& host = groups.front();
  codec::JsonWriter json;
  json.begin_object().field("host", host.name).end_object();
  const auto say = [&](Output& out) {
    out.line("Host " + escape_cell(host.name + " (" + host.address + ")") +
             (drained ? " drained" : " resumed"));
  };
  return emit_services(in, *JsonValue::parse_object(json.take()), {.simple = say, .table = say});
}

}  // namespace

Exit set_remote_drain(Invocation& in, bool drained) {
  if (!in.words.empty()) return bad_arguments("--remote is for a whole host; omit the service");
  for (const Flag* flag : in.flags.all()) {
    const std::string name(flag->name);
    const bool local =
        name == "host" || name == "instance" || name == "min-healthy" || name == "until-restart";
    if (local && in.flags.given(name)) {
      return bad_arguments("--" + name + " cannot be combined with --remote");
    }
  }
  return with_cluster(in, std::bind_front(change_remote_host, drained));
}

}  // namespace gatehouse::ctl
