#include "proxy/host/registration/survey.h"

#include "common/net/address.h"
#include "etcd/client/requests.h"
#include "etcd/errors.h"
#include "proxy/host/sources/kept_instances.h"

namespace gatehouse::agent {

Survey::Survey(env::Executor& executor, rpc::CallTarget& members, net::Dialer& dialer,
               const etcd::ServiceKeys& keys, Owner owner)
    : keys_(keys),
      owner_(std::move(owner)),
      probes_(executor, dialer),
      caller_(executor, members, /*timeout_ms=*/5000),
      timer_(executor, [this] { read_next(); }) {}

const Survey::Found* Survey::result(const Read& read, const std::string& reader, bool again) {
  const Id id{read.key, read.markers};
  const Entry& entry = entries_[id];
  if (!entry.result || again || due_.contains(id)) {
    due_[id].insert(reader);
    if (!caller_.busy() && !timer_.armed()) timer_.arm(0);
  }
  return entry.result ? &*entry.result : nullptr;
}

// A read that is due stays so, because other readers may be waiting for it.
void Survey::forget(const Read& read) { entries_.erase({read.key, read.markers}); }

void Survey::settle(const std::string& key, bool marker) {
  // The key itself, and then each directory above it.
  for (size_t size = key.size(); size > 1; size = key.rfind('/', size - 2) + 1) {
    const auto entry = entries_.find({key.substr(0, size), marker});
    if (entry == entries_.end() || !entry->second.result) continue;
    entry->second.result->owned.erase(key);
    entry->second.result->others.erase(key);
  }
}

void Survey::probe(const std::string& key, const std::string& reader) {
  Entry& entry = entries_.at({key, true});
  if (entry.probe || !entry.result || !entry.result->owned.contains(key)) return;
  const Finding& marker = entry.result->owned.at(key);
  const auto done = [this, &entry, reader, value = marker.value](bool responds) {
    const std::set<std::string> readers{reader};
    for (auto& [place, each] : entry.result->owned) {
      if (each.value != value) continue;
      each.process = responds ? Finding::Process::kResponds : Finding::Process::kSilent;
    }
    entry.probe.reset();
    owner_.on_results(readers);
  };
  const net::Address address{.host = marker.record.host, .port = marker.record.port};
  entry.probe = probes_.start(address.to_string(), done, sources::KeptInstances::kMaxFailures);
}

void Survey::read_next() {
  constexpr uint64_t kRetryMs = 1000;
  etcdserverpb::TxnRequest request;
  std::vector<Id> asked;
  for (const auto& [id, readers] : due_) {
    const auto& [key, markers] = asked.emplace_back(id);
    if (key.ends_with('/')) {
      *request.add_success()->mutable_request_range() =
          client::prefix_request(markers ? keys_.status_of(key) : key);
    } else {
      client::then_get(request, markers ? keys_.marker_key(key) : key);
    }
    if (asked.size() == batch_) break;
  }
  if (asked.empty()) {
    batch_ = kMaxOperations;
    return;
  }
  caller_.call(client::kTxn, request, [=, this](const Status& status, const auto& answer) {
    const bool denied =
        status.code() == StatusCode::kPermissionDenied || etcd::errors::kUserEmpty.matches(status);
    // A role may cover only some of the services.
    const bool split = asked.size() > 1 && (etcd::errors::kTooManyOps.matches(status) || denied);
    if (split) batch_ = asked.size() / 2;
    timer_.arm(status.ok() || denied || split ? 0 : kRetryMs);
    if (split || (!status.ok() && !denied)) return;
    std::set<std::string> readers;
    for (int i = 0; i < std::ssize(asked); ++i) {
      readers.merge(due_.extract(asked[i]).mapped());
      const auto entry = entries_.find(asked[i]);
      if (entry == entries_.end()) continue;
      entry->second.result = i < answer.responses_size()
                                 ? findings_in(asked[i], answer.responses(i).response_range())
                                 : Found();
    }
    owner_.on_results(readers);
  });
}

Survey::Found Survey::findings_in(const Id& id, const etcdserverpb::RangeResponse& response) const {
  const auto& [key, markers] = id;
  Found findings;
  for (const mvccpb::KeyValue& pair : response.kvs()) {
    Finding found{.key = markers ? keys_.record_of_marker(pair.key()) : pair.key(),
                  .marker = markers,
                  .value = pair.value(),
                  .lease = pair.lease()};
    // Below a directory of markers are also status records, and the markers of other services.
    if (markers && (found.key.empty() || found.key.find('/', key.size()) != key.npos)) continue;
    if (!etcd::read_live_record(found.value, found.record).ok()) found.record = {};
    if (found.key != key && !owner_.concerns(found)) continue;
    (owner_.has_instance(found.key) ? findings.owned : findings.others)[found.key] = found;
  }
  return findings;
}

}  // namespace gatehouse::agent
