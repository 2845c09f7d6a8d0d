#include "ctl/transfer/capacity.h"

#include <algorithm>

#include "ctl/cli/go_text.h"
#include "ctl/cli/output.h"
#include "ctl/transfer/cluster_keys.h"
#include "etcd/errors.h"

namespace gatehouse::ctl {
namespace {

// A smaller put is not worth a probe, which passes through the Raft log.
constexpr size_t kProbedPutBytes = size_t{32} << 10;
constexpr size_t kDefaultRequestLimitBytes = size_t{1536} << 10;

// A leaf of the database is filled to 90%, has at least two rows, and takes whole pages.
uint64_t estimate_row_bytes(uint64_t payload_bytes) {
  constexpr uint64_t kLeafPageBytes = 4096;
  constexpr uint64_t kRowOverheadBytes = 56;
  const uint64_t row = payload_bytes + kRowOverheadBytes;
  const uint64_t rows = std::max<uint64_t>(2, kLeafPageBytes * 9 / 10 / row);
  return (rows * row / kLeafPageBytes + 1) * kLeafPageBytes / rows;
}

// Servers do not report their limit, and apply it only to writes. This is a write whose condition
// is never true. Unlike a put, a deletion cannot raise the NOSPACE alarm.
etcdserverpb::TxnRequest make_size_probe(const std::string& key, size_t bytes) {
  etcdserverpb::TxnRequest txn;
  etcdserverpb::Compare& never = *txn.add_compare();
  never.set_key(key);
  never.set_target(etcdserverpb::Compare::VERSION);
  never.set_version(-1);
  txn.add_success()->mutable_request_delete_range()->set_key(key);
  etcdserverpb::Compare& padding = *txn.add_compare();
  padding.set_key(key);
  padding.set_target(etcdserverpb::Compare::VALUE);
  padding.mutable_value()->resize(bytes);
  padding.mutable_value()->resize(bytes - std::min(bytes, txn.ByteSizeLong() - bytes));
  return txn;
}

}  // namespace

void CapacityCheck::add(const std::string& key, const mvccpb::KeyValue* wanted) {
  database_bytes_ +=
      estimate_row_bytes(key.size() + (wanted != nullptr ? wanted->value().size() : 0));
  if (wanted == nullptr) return;
  etcdserverpb::PutRequest put;
  put.set_key(key);
  put.set_value(wanted->value());
  put.set_lease(wanted->lease());
  if (put.ByteSizeLong() <= largest_put_bytes_) return;
  largest_put_bytes_ = put.ByteSizeLong();
  largest_key_ = key;
}

Status CapacityCheck::check_quota(Client& client) const {
  if (largest_put_bytes_ == 0) return {};  // a full cluster accepts deletions
  const auto server = read_server_status(client);
  GATEHOUSE_RETURN_IF_ERROR(server.status());
  if (server->dbsizequota() <= 0) return {};
  const auto quota = static_cast<uint64_t>(server->dbsizequota());
  const uint64_t available = quota - std::min(quota, static_cast<uint64_t>(server->dbsizeinuse()));
  if (database_bytes_ < available) return {};
  return resource_exhausted("this does not fit: it needs about " + humanize_bytes(database_bytes_) +
                            ", and " + humanize_bytes(available) + " of the quota of " +
                            humanize_bytes(quota) + " are free. " + kNoSpaceAdvice);
}

Status CapacityCheck::check_request_size(Client& client) const {
  if (largest_put_bytes_ < kProbedPutBytes) return {};
  const etcdserverpb::TxnRequest probe = make_size_probe(largest_key_, largest_put_bytes_);
  // Then a refusal would say nothing about the server's limit for the put.
  if (probe.ByteSizeLong() >
      std::min(largest_put_bytes_, static_cast<size_t>(client.options().max_request_bytes)))
    return {};
  etcdserverpb::TxnResponse response;
  const Status status = client.call(rpc::kTxn, probe, &response, Wait::kUntilSilent);
  const std::string value =
      "the value of " + go_quote(largest_key_) + " (" + humanize_bytes(largest_put_bytes_) + ")";
  if (etcd::errors::kRequestTooLarge.matches(status) ||
      status.message().find("larger than max") != std::string::npos) {
    return invalid_argument(value + " is too large; raise --max-request-bytes on the servers");
  }
  // A preview needs no permission to write.
  if (!status.ok() && largest_put_bytes_ > kDefaultRequestLimitBytes)
    warn_user(value + " is too large unless the servers have a raised --max-request-bytes");
  return {};
}

}  // namespace gatehouse::ctl
