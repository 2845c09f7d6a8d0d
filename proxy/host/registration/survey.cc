#include "proxy/host/registration/survey.h"

#include "common/net/address.h"
#include "etcd/client/requests.h"
#include "etcd/errors.h"
#include "proxy/host/catalog/kept_instances.h"

namespace gatehouse::agent {

Survey::Survey(env::Executor& executor, rpc::CallTarget& members, net::Dialer& dialer,
               const etcd::ServiceKeys& keys, std::function<bool(const Finding&)> concerns,
               std::function<void()> on_change)
    : keys_(keys),
      concerns_(std::move(concerns)),
      on_change_(std::move(on_change)),
      probes_(executor, dialer),
      caller_(executor, members, /*timeout_ms=*/5000),
      timer_(executor, [this] { read_next(); }) {}

const std::vector<Finding>* Survey::result(const Read& read, bool again) {
  Entry& entry = entries_[{read.key, read.markers}];
  entry.due = entry.due || again;
  if (entry.due && !caller_.busy() && !timer_.armed()) timer_.arm(0);
  return entry.result ? &*entry.result : nullptr;
}

void Survey::settle(const std::string& key, bool marker) {
  for (auto& [id, entry] : entries_) {
    if (id.second != marker || !entry.result || !key.starts_with(id.first)) continue;
    std::erase_if(*entry.result, [&key](const Finding& each) { return each.key == key; });
  }
}

void Survey::probe(const std::string& key) {
  Entry& entry = entries_.at({key, true});
  if (entry.probe || !entry.result || entry.result->empty()) return;
  const Finding& marker = entry.result->front();
  const auto done = [this, &entry, value = marker.value](bool responds) {
    entry.probe.reset();
    for (Finding& each : *entry.result) {
      if (each.value != value) continue;
      each.process = responds ? Finding::Process::kResponds : Finding::Process::kSilent;
    }
    on_change_();
  };
  const net::Address address{.host = marker.record.host, .port = marker.record.port};
  entry.probe = probes_.start(address.to_string(), done, catalog::KeptInstances::kMaxFailures);
}

void Survey::read_next() {
  constexpr uint64_t kRetryMs = 1000;
  etcdserverpb::TxnRequest request;
  std::vector<Id> asked;
  for (const auto& [id, entry] : entries_) {
    if (!entry.due) continue;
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
    for (int i = 0; i < std::ssize(asked); ++i) {
      const auto entry = entries_.find(asked[i]);
      if (entry == entries_.end()) continue;
      entry->second.due = false;
      entry->second.result = i < answer.responses_size()
                                 ? findings_in(asked[i], answer.responses(i).response_range())
                                 : std::vector<Finding>();
    }
    on_change_();
  });
}

std::vector<Finding> Survey::findings_in(const Id& id,
                                         const etcdserverpb::RangeResponse& response) const {
  const auto& [key, markers] = id;
  std::vector<Finding> findings;
  for (const mvccpb::KeyValue& pair : response.kvs()) {
    Finding found{.key = markers ? keys_.record_of_marker(pair.key()) : pair.key(),
                  .marker = markers,
                  .value = pair.value(),
                  .lease = pair.lease()};
    // Below a directory of markers are also status records, and the markers of other services.
    if (markers && (found.key.empty() || found.key.find('/', key.size()) != key.npos)) continue;
    if (!etcd::read_live_record(found.value, found.record).ok()) found.record = {};
    if (found.key == key || concerns_(found)) findings.push_back(std::move(found));
  }
  return findings;
}

}  // namespace gatehouse::agent
