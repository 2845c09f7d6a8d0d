#include "proxy/host/drain_guard.h"

#include <algorithm>
#include <utility>

#include "common/base/check.h"
#include "etcd/client/requests.h"
#include "etcd/errors.h"
#include "etcd/services/live_record.h"
#include "proxy/host/declarations/record.h"

namespace gatehouse::agent {

DrainGuard::DrainGuard(env::Executor& executor, rpc::CallTarget& members, std::string prefix,
                       std::vector<Instance> leaving, IsLeftover is_leftover, uint64_t min_healthy,
                       uint64_t timeout_ms, Done done)
    : keys_(std::move(prefix)),
      leaving_(std::move(leaving)),
      is_leftover_(std::move(is_leftover)),
      min_healthy_(min_healthy),
      done_(std::move(done)),
      caller_(executor, members, timeout_ms),
      timer_(executor, [this] { fail(unavailable("no answer in time")); }) {
  CHECK(!leaving_.empty());
  for (const Instance& instance : leaving_) {
    directories_.insert(directory_of(instance.key));
    addresses_.insert(instance.address);
  }
  timer_.arm(timeout_ms);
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
    if (!enough.ok()) return finish(enough);
  }
  caller_.call(client::kTxn, txn, [this](const Status& status, const auto& response) {
    if (!status.ok()) return fail(status);
    // The condition fails only if another host has changed a record, so the attempts make progress.
    response.succeeded() ? finish(Status()) : read_services();
  });
}

Status DrainGuard::add_service(const std::string& directory,
                               const etcdserverpb::RangeResponse& records,
                               etcdserverpb::TxnRequest& txn) const {
  std::set<std::string> others;  // by address, because a renamed host may have two records
  for (const mvccpb::KeyValue& record : records.kvs()) {
    if (record.key().find('/', directory.size()) != std::string::npos) continue;  // another service
    const auto live = etcd::parse_live_record(record.value());
    if (!live || live->state != "healthy" || is_leftover_(record.key(), record.lease())) continue;
    // After a change of its declaration, an instance's own record has its former address.
    const auto own = std::ranges::find_if(leaving_, [&record](const Instance& each) {
      return each.key == record.key() || each.other_keys.contains(record.key());
    });
    if (own == leaving_.end()) {
      if (!addresses_.contains(live->address) && others.size() < min_healthy_ &&
          others.insert(live->address).second) {
        client::if_modified_at(txn, record.key(), record.mod_revision());
      }
      continue;
    }
    // With another host, it may be a clone's. If it is not, the drain deletes it afterward.
    etcd::LiveRecord fields;
    if (!etcd::read_live_record(record.value(), fields).ok() || fields.host != own->host) continue;
    // The lease spares a record that another host has claimed since it was read.
    etcdserverpb::TxnRequest& deletion = *txn.add_success()->mutable_request_txn();
    client::if_on_lease(deletion, record.key(), record.lease());
    client::then_delete(deletion, record.key());
    if (own->has_marker) client::then_delete(deletion, keys_.marker_key(record.key()));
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
    return finish({StatusCode::kUnimplemented,
                   "not drained: min-healthy cannot be one transaction: " + why.message()});
  }
  finish(why.with_context(
      "not drained: the members did not confirm the drain, which --min-healthy needs"));
}

void DrainGuard::finish(const Status& status) {
  timer_.cancel();
  caller_.cancel();
  done_(status);
}

}  // namespace gatehouse::agent
