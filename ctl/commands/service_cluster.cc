// service list --cluster, service hosts and service forget: the instances of all hosts.

#include <set>

#include "ctl/client/rpc.h"
#include "ctl/commands/families.h"
#include "ctl/commands/service_support.h"
#include "etcd/client/requests.h"
#include "etcd/services/listing.h"
#include "etcd/services/lost_record.h"

namespace gatehouse::ctl {
namespace {

Exit service_filter_of(const Invocation& in, std::initializer_list<const char*> flags,
                       etcd::ServiceFilter& filter) {
  for (const char* name : flags) {
    for (const std::string& value : in.flags.texts(name)) {
      const Status added = filter.add(name, value);
      if (!added.ok()) return bad_arguments("--" + added.message());
    }
  }
  return {};
}

Exit list_from_endpoints(Invocation& in, const etcd::ServiceFilter& filter, JsonValue& page) {
  etcd::ServiceListing listing(dns_prefix_of(in), filter);
  CTL_RETURN_IF_ERROR(read_listing(in.client(), listing));
  page = *JsonValue::parse_object(listing.json());
  return {};
}

Exit list_from_proxy(Invocation& in, LocalProxy& proxy, const etcd::ServiceFilter& filter,
                     JsonValue& page) {
  std::string path = "/cluster/services";
  add_parameter(path, "prefix", in.flags.text("dns-prefix"));
  for (const std::string& value : filter.services) add_parameter(path, "service", value);
  for (const std::string& value : filter.tags) add_parameter(path, "tag", value);
  for (const std::string& value : filter.states) add_parameter(path, "state", value);
  return proxy.send({.path = path}, page);
}

// Replaces a lost host's record with what remains of it.
Exit store_remainder(Client& client, const etcd::ServiceKeys& keys, const mvccpb::KeyValue& stored,
                     const etcd::HostRecord& host) {
  etcdserverpb::TxnResponse txn;
  CTL_RETURN_IF_ERROR(
      client.call(rpc::kTxn, etcd::replace_lost_record(keys, stored, host, stored.lease()), &txn)
          .with_context("cannot write below " + keys.hosts()));
  if (!txn.succeeded()) return {kExitError, "the host's record has just changed; try again"};
  if (host.empty() && stored.lease() != 0) {
    etcdserverpb::LeaseRevokeRequest revoke;
    revoke.set_id(stored.lease());
    etcdserverpb::LeaseRevokeResponse revoked;
    static_cast<void>(
        client.call(rpc::kLeaseRevoke, revoke, &revoked));  // it is empty, and expires
  }
  return {};
}

// Ends keep-if-lost for a forgotten instance. The marker expires by itself if this fails.
void delete_marker(Client& client, const std::string& key, const std::string& address) {
  etcdserverpb::RangeResponse marker;
  if (!client.call(rpc::kRange, etcd::read_of(key, ""), &marker).ok() || marker.kvs().empty())
    return;
  const auto record = etcd::parse_live_record(marker.kvs(0).value());
  if (!record || record->address != address) return;
  etcdserverpb::TxnRequest request;
  client::if_modified_at(request, key, marker.kvs(0).mod_revision());
  client::then_delete(request, key);
  etcdserverpb::TxnResponse deleted;
  if (const Status status = client.call(rpc::kTxn, request, &deleted); !status.ok()) {
    warn_escaped("other hosts may still keep " + address + ": cannot delete " + key + ": " +
                 status.message());
  }
}

// Adds the number of instances to `forgotten`. Changed records are cleared in `hosts`.
Exit forget_host(Client& client, const etcd::ServiceKeys& keys, const etcd::ServiceFilter& filter,
                 etcdserverpb::RangeResponse& hosts, const std::string& name, size_t& forgotten) {
  std::set<std::string> alive;
  std::string why_none = "no host of that name is recorded below " + keys.hosts() +
                         "; see service list --cluster --state lost, and check --dns-prefix";
  bool changed = false;
  for (mvccpb::KeyValue& stored : *hosts.mutable_kvs()) {
    const std::string id = etcd::host_id_of(stored.key());
    if (stored.key().starts_with(keys.alive())) alive.insert(id);  // these keys sort first
    std::optional<etcd::HostRecord> host = etcd::parse_host_record(stored.key(), stored.value());
    if (!host || !is_named(*host, name)) continue;
    if (alive.contains(id)) {
      why_none = "the host is not lost; drain or remove its services there";
      continue;
    }
    why_none = "none of its lost instances matches --service";
    const auto before = host->instances;
    const size_t erased = host->remove_instances([&](const auto& each) {
      return filter.matches(etcd::InstanceId::of_path(each.first).service, each.second);
    });
    if (filter.services.empty()) *host = {};
    if (erased == 0 && !host->empty()) continue;
    CTL_RETURN_IF_FAILED(store_remainder(client, keys, stored, *host));
    for (const auto& [path, instance] : before) {
      if (host->instances.contains(path)) continue;
      delete_marker(client, keys.marker_key(keys.record_key(path)), instance.address);
    }
    stored.clear_value();
    forgotten += erased;
    changed = true;
  }
  return changed ? Exit{} : Exit{kExitError, go_quote(name) + ": " + why_none};
}

// One host that cannot be forgotten does not stop the others.
Exit forget_hosts(Invocation& in, Client& client) {
  etcd::ServiceFilter filter;
  CTL_RETURN_IF_FAILED(service_filter_of(in, {"service"}, filter));
  if (in.flags.given("service") && filter.services.empty())
    return bad_arguments("--service is empty");
  const etcd::ServiceKeys keys(dns_prefix_of(in));
  etcdserverpb::RangeResponse hosts;
  CTL_RETURN_IF_FAILED(read_hosts(client, keys, "forget HOST", hosts));
  std::string report;
  size_t total = 0;
  Exit failure;
  for (const std::string& name : in.words) {
    size_t count = 0;
    const Exit result = forget_host(client, keys, filter, hosts, name, count);
    total += count;
    if (result.ok()) {
      report += "Forgot " + std::to_string(count) + " lost instance" + (count == 1 ? "" : "s") +
                " of " + escape_cell(name) + '\n';
    } else {
      failure = {result.code, (failure.ok() ? "" : failure.message + '\n') + result.message};
    }
  }
  if (report.empty()) return failure;
  const JsonValue answer =
      *JsonValue::parse_object(R"({"forgotten":)" + std::to_string(total) + "}");
  const auto say = [&](Output& out) { out.write(report); };
  CTL_RETURN_IF_FAILED(emit_services(in, answer, {.simple = say, .table = say}));
  return failure;
}

}  // namespace

Exit run_service_list_cluster(Invocation& in) {
  etcd::ServiceFilter filter;
  CTL_RETURN_IF_FAILED(service_filter_of(in, {"service", "tag", "state"}, filter));
  LocalProxy proxy;
  CTL_RETURN_IF_FAILED(uses_endpoints(in) ? in.connect() : proxy.connect(in));
  if (filter.states.empty()) filter.states = {"all"};
  JsonValue page;
  CTL_RETURN_IF_FAILED(uses_endpoints(in) ? list_from_endpoints(in, filter, page)
                                          : list_from_proxy(in, proxy, filter, page));
  const std::string warning = page["warning"].text();
  for (const auto& state : page["unlisted"].elements()) {
    // An empty list would say that nothing is lost.
    if (state.text() == "lost" && !filter.names("all")) return {kExitError, warning};
  }
  warn_escaped(warning);
  std::vector<std::vector<std::string>> rows;
  for (const JsonValue& instance : page["instances"].elements()) {
    std::vector<std::string>& row = rows.emplace_back();
    for (const char* name : {"service", "instance", "address", "state"}) {
      row.push_back(escape_cell(instance[name].text()));
    }
    std::string& tags = row.emplace_back();
    for (const auto& tag : instance["tags"].elements()) {
      tags.append(tags.empty() ? "" : " ").append(escape_cell(tag.text()));
    }
    row.push_back(go_quote(instance["reason"].text()));
  }
  return emit_service_rows(in, page, {"service", "instance", "address", "state", "tags", "reason"},
                           rows);
}

Exit run_service_hosts(Invocation& in) {
  const etcd::ServiceFilter all{.states = {"all"}};
  LocalProxy proxy;
  JsonValue page;
  CTL_RETURN_IF_FAILED(uses_endpoints(in) ? in.connect() : proxy.connect(in));
  CTL_RETURN_IF_FAILED(uses_endpoints(in) ? list_from_endpoints(in, all, page)
                                          : list_from_proxy(in, proxy, all, page));
  const JsonValue hosts = page["hosts"];
  const std::string warning = page["warning"].text();
  if (hosts.is_null()) return {kExitError, warning};
  warn_escaped(warning);
  std::vector<std::vector<std::string>> rows;
  for (const JsonValue& host : hosts.elements()) {
    std::vector<std::string>& row = rows.emplace_back();
    for (const char* name : {"name", "address", "group", "release", "state"}) {
      row.push_back(escape_cell(host[name].text()));
    }
    std::string& services = row.emplace_back();
    for (const JsonValue& each : host["services"].elements()) {
      services.append(services.empty() ? "" : " ").append(escape_cell(each["service"].text()));
    }
  }
  return emit_service_rows(
      in, *JsonValue::parse_object(R"({"hosts":)" + std::string(hosts.raw()) + "}"),
      {"host", "address", "group", "release", "state", "services"}, rows);
}

Exit run_service_forget(Invocation& in) {
  if (in.words.empty()) return {kExitError, "name at least one host", true};
  return with_cluster(in, forget_hosts);
}

}  // namespace gatehouse::ctl
