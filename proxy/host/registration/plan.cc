#include "proxy/host/registration/plan.h"

#include "etcd/client/requests.h"

namespace gatehouse::agent {
namespace {

using etcdserverpb::TxnRequest;

bool is_full(const Records& records, const TxnRequest& txn) {
  constexpr size_t kBatchBytes = size_t{256} * 1024;
  return txn.success_size() >= records.max_operations || txn.ByteSizeLong() >= kBatchBytes;
}

std::optional<Write> next_put(const Records& records) {
  Write write{Write::Kind::kPut};
  Cursor all_known(records.known);
  for (const auto& [key, wanted] : records.wanted) {
    const KnownRecord* const known = all_known.find(key);
    if (known != nullptr && known->value == wanted.value) continue;
    if (!wanted.denial.empty()) continue;
    if (records.is_presence(key) && records.presence->suspended()) continue;
    const Write::Kind kind = wanted.claimed ? Write::Kind::kClaim : Write::Kind::kPut;
    if (!write.records.empty() && (wanted.alone || kind != write.kind)) continue;
    write.kind = kind;
    // Claims are not nested, because older releases of etcd check no permissions there.
    if (wanted.claimed) {
      client::if_modified_at(write.request, key, wanted.replaceable);
      write.request.add_failure()->mutable_request_range()->set_key(key);
    }
    if (records.is_presence(key)) records.presence->add_write(write.request, key, /*lease=*/0);
    client::then_put(write.request, key, wanted.value, records.lease)
        .set_prev_kv(records.is_presence(key));
    write.records.emplace_back(key, wanted.value);
    if (wanted.alone || is_full(records, write.request)) break;
  }
  if (write.records.empty()) return std::nullopt;
  const bool only_presence =
      write.records.size() == 1 && records.is_presence(write.records.front().first);
  if (!records.fence.empty() && !only_presence) {
    client::if_modified_at(write.request, records.fence, 0);
    etcdserverpb::RangeRequest& read = *write.request.add_failure()->mutable_request_range();
    read.set_key(records.fence);
    if (records.fence.ends_with('/')) read = client::prefix_request(records.fence);
    write.request.mutable_compare()->rbegin()->set_range_end(read.range_end());
  }
  return write;
}

// The condition spares a key that another host, or this proxy's successor, has written since.
TxnRequest deletion_of(const Records& records, const std::string& key, int64_t lease) {
  TxnRequest request;
  client::if_on_lease(request, key, lease);
  client::then_delete(request, key);
  if (records.is_presence(key)) records.presence->add_delete(request, key);
  const std::string companion = records.companion ? records.companion(key) : "";
  if (!companion.empty()) client::then_delete(request, companion);
  return request;
}

std::optional<Write> next_delete(const Records& records) {
  Write write{Write::Kind::kDelete};
  const auto add = [&write](const std::string& key) -> TxnRequest& {
    write.records.emplace_back(key, "");
    return *write.request.add_success()->mutable_request_txn();
  };
  Cursor wanted(records.wanted);
  for (const auto& [key, known] : records.known) {
    if (wanted.find(key) != nullptr || known.adopted || known.denied) continue;
    TxnRequest& deletion = add(key);
    deletion = deletion_of(records, key, records.lease);
    if (known.drained) {
      *deletion.add_failure()->mutable_request_txn() = deletion_of(records, key, /*lease=*/0);
    }
    if (records.delete_alone || is_full(records, write.request)) break;
  }
  if (write.records.empty()) {
    write.kind = Write::Kind::kDeleteLeftover;
    for (const auto& [key, value] : records.leftovers) {
      TxnRequest& deletion = add(key);
      client::if_has_value(deletion, key, value);
      client::then_delete(deletion, key);
      if (records.delete_alone || is_full(records, write.request)) break;
    }
  }
  if (write.records.empty()) return std::nullopt;
  if (write.records.size() == 1) write.request = TxnRequest(write.request.success(0).request_txn());
  return write;
}

}  // namespace

std::optional<Write> next_write(const Records& records, bool deletes_first) {
  if (deletes_first || records.wanted.empty()) {
    if (std::optional<Write> write = next_delete(records)) return write;
  }
  if (records.lease == 0) return std::nullopt;
  if (std::optional<Write> write = next_put(records)) return write;
  return next_delete(records);
}

std::vector<TxnRequest> last_writes(const Records& records, int64_t linger_lease) {
  std::vector<TxnRequest> writes;
  std::vector<TxnRequest> deletions;  // last and apart, because the role may not allow them
  for (const auto& [key, known] : records.known) {
    const bool presence = records.is_presence(key);
    if (linger_lease == 0 || !records.wanted.contains(key) || (presence && !known.value)) {
      if (presence) deletions.push_back(deletion_of(records, key, records.lease));
      continue;
    }
    if (writes.empty() || is_full(records, writes.back())) writes.emplace_back();
    TxnRequest& move = *writes.back().add_success()->mutable_request_txn();
    client::if_on_lease(move, key, records.lease);
    // On a slow link, sending all values again could take as long as they linger.
    const std::string& value = records.wanted.at(key).value;
    const bool current = !presence && known.value == value;
    client::then_put(move, key, current ? "" : value, linger_lease).set_ignore_value(current);
    if (presence) records.presence->add_write(move, key, linger_lease);
  }
  for (const auto& [key, value] : records.leftovers) {
    client::if_has_value(deletions.emplace_back(), key, value);
    client::then_delete(deletions.back(), key);
  }
  writes.insert(writes.end(), deletions.begin(), deletions.end());
  return writes;
}

}  // namespace gatehouse::agent
