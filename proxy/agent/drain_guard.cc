#include "proxy/agent/drain_guard.h"

#include <algorithm>
#include <utility>

#include "common/base/check.h"
#include "etcd/client/requests.h"
#include "etcd/errors.h"
#include "proxy/agent/declarations/record.h"

namespace gatehouse::agent {

DrainGuard::DrainGuard(env::Executor& executor, rpc::CallTarget& members, std::string prefix,
                       std::vector<Instance> leaving, uint64_t min_healthy, Done done)
    : keys_(std::move(prefix)),
      leaving_(std::move(leaving)),
      min_healthy_(min_healthy),
      done_(std::move(done)),
      caller_(executor, members, /*timeout_ms=*/3000) {
  CHECK(!leaving_.empty());
  for (const Instance& instance : leaving_) {
    directories_.insert(directory_of(instance.key));
    addresses_.insert(instance.address);
  }
  read_services();
}

void DrainGuard::read_services() {
  etcdserverpb::TxnRequest request;
  for (const std::string& directory : directories_) {
    *request.add_success()->mutable_request_range() = client::prefix_request(directory);
  }
  caller_.call(client::kTxn, request, [this](const Status& status, const auto& services) {
    if (!status.ok()) return fail(status);
    if (services.responses_size() != std::ssize(directories_)) {
      return fail(internal_error("the response is incomplete"));
    }
    on_services(services);
  });
}

void DrainGuard::on_services(const etcdserverpb::TxnResponse& services) {
  etcdserverpb::TxnRequest txn;
  auto result = services.responses().begin();
  for (const std::string& directory : directories_) {
    const Status enough = add_service(directory, (result++)->response_range(), txn);
    if (!enough.ok()) return done_(enough);
  }
  caller_.call(client::kTxn, txn, [this](const Status& status, const auto& response) {
    if (!status.ok()) return fail(status);
    // The condition fails only if another host has changed a record, so the attempts make progress.
    response.succeeded() ? done_(Status()) : read_services();
  });
}

Status DrainGuard::add_service(const std::string& directory,
                               const etcdserverpb::RangeResponse& records,
                               etcdserverpb::TxnRequest& txn) const {
  std::set<std::string> others;  // by address, because a renamed host may have two records
  for (const mvccpb::KeyValue& record : records.kvs()) {
    if (record.key().find('/', directory.size()) != std::string::npos) continue;  // another service
    const auto live = etcd::parse_live_record(record.value());
    if (!live || live->state != "healthy") continue;
    if (!addresses_.contains(live->address)) {
      if (others.size() < min_healthy_ && others.insert(live->address).second) {
        client::if_modified_at(txn, record.key(), record.mod_revision());
      }
      continue;
    }
    const auto own = std::ranges::find(leaving_, record.key(), &Instance::key);
    if (own == leaving_.end()) continue;
    // The lease spares a record that another host has claimed since it was read.
    etcdserverpb::TxnRequest& deletion = *txn.add_success()->mutable_request_txn();
    client::if_on_lease(deletion, own->key, record.lease());
    client::then_delete(deletion, own->key);
    if (own->has_marker) client::then_delete(deletion, keys_.marker_key(own->key));
  }
  if (others.size() >= min_healthy_) return Status();
  const std::string name = etcd::InstanceId::of_path(keys_.path(directory + "any", "")).service;
  return {StatusCode::kFailedPrecondition,
          "not drained: " + name + " would have " + std::to_string(others.size()) +
              " healthy instance" + (others.size() == 1 ? "" : "s") + ", and --min-healthy is " +
              std::to_string(min_healthy_)};
}

void DrainGuard::fail(const Status& why) {
  if (etcd::errors::kTooManyOps.matches(why) || why.code() == StatusCode::kPermissionDenied) {
    return done_({StatusCode::kUnimplemented,
                  "not drained: min-healthy cannot be one transaction: " + why.message()});
  }
  done_(why.with_context(
      "not drained: the members did not confirm the drain, which --min-healthy needs"));
}

}  // namespace gatehouse::agent
