#include "ctl/client/session.h"

#include "common/base/hex.h"
#include "ctl/cli/go_text.h"
#include "ctl/client/rpc.h"
#include "ctl/commands/kv.h"

namespace gatehouse::ctl {
namespace {

namespace pb = etcdserverpb;

}  // namespace

Result<std::unique_ptr<Session>> Session::open(Client& client, int64_t ttl_s) {
  pb::LeaseGrantRequest request;
  request.set_ttl(ttl_s);
  pb::LeaseGrantResponse response;
  GATEHOUSE_RETURN_IF_ERROR(client.call(rpc::kLeaseGrant, request, &response));
  return std::unique_ptr<Session>(new Session(client, response.id(), response.ttl()));
}

Session::Session(Client& client, int64_t lease, int64_t ttl_s)
    : client_(client), lease_(lease), renewer_(client, lease, ttl_s), keeper_([this] { keep(); }) {}

Session::~Session() {
  renewer_.stop();
  keeper_.join();
  pb::LeaseRevokeRequest request;
  request.set_id(lease_);
  pb::LeaseRevokeResponse response;
  // If this fails the lease ends by itself.
  if (!lost_) (void)client_.call(rpc::kLeaseRevoke, request, &response).ok();
}

void Session::keep() {
  Status status;
  while (status.ok()) status = renewer_.next().status();
  if (status.code() == StatusCode::kCanceled) return;
  lost_ = true;
  give_up();
  if (on_lost) on_lost();
}

Status Session::stand_in_line(const std::string& name, const std::string& value) {
  prefix_ = name + "/";
  key_ = prefix_ + to_hex(static_cast<uint64_t>(lease_));
  pb::TxnRequest txn;
  pb::Compare& compare = *txn.add_compare();
  compare.set_key(key_);
  compare.set_target(pb::Compare::CREATE);
  compare.set_create_revision(0);
  pb::PutRequest& put = *txn.add_success()->mutable_request_put();
  put.set_key(key_);
  put.set_value(value);
  put.set_lease(lease_);
  txn.add_failure()->mutable_request_range()->set_key(key_);
  pb::TxnResponse response;
  GATEHOUSE_RETURN_IF_ERROR(call(rpc::kTxn, txn, &response));
  revision_ = response.header().revision();
  if (!response.succeeded()) {
    const pb::RangeResponse& found = response.responses(0).response_range();
    if (found.kvs_size() > 0) revision_ = found.kvs(0).create_revision();
  }
  return {};
}

Status Session::wait_for_turn() {
  while (true) {
    pb::RangeRequest request;
    request.set_key(prefix_);
    request.set_range_end(prefix_end(prefix_));
    request.set_limit(1);
    request.set_sort_order(pb::RangeRequest::DESCEND);
    request.set_sort_target(pb::RangeRequest::CREATE);
    request.set_max_create_revision(revision_ - 1);
    pb::RangeResponse before;
    GATEHOUSE_RETURN_IF_ERROR(call(rpc::kRange, request, &before));
    if (before.kvs_size() == 0) return {};
    GATEHOUSE_RETURN_IF_ERROR(
        wait_for_deletion(before.kvs(0).key(), before.header().revision() + 1));
  }
}

Status Session::wait_for_deletion(const std::string& key, int64_t revision) {
  const auto watcher = std::make_shared<Watcher>(client_);
  {
    const std::lock_guard lock(mutex_);
    watcher_ = watcher;
    if (gave_up_) watcher->stop();
  }
  pb::WatchCreateRequest create;
  create.set_key(key);
  create.set_start_revision(revision);
  create.add_filters(pb::WatchCreateRequest::NOPUT);
  watcher->add(create, 0);
  // A compacted history may have held the deletion, so the caller checks again in either case.
  GATEHOUSE_RETURN_IF_ERROR(watcher->wait_for_event());
  if (lost_) return not_found("session expired");
  return gave_up_ ? Status(StatusCode::kCanceled, "context canceled") : Status();
}

void Session::give_up() {
  gave_up_ = true;
  const std::lock_guard lock(mutex_);
  if (const std::shared_ptr<Watcher> watcher = watcher_.lock()) watcher->stop();
}

Status Session::leave() {
  pb::DeleteRangeRequest request;
  request.set_key(key_);
  pb::DeleteRangeResponse response;
  return call(rpc::kDeleteRange, request, &response);
}

}  // namespace gatehouse::ctl
