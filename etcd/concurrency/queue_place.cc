#include "etcd/concurrency/queue_place.h"

#include <utility>

#include "etcd/client/call.h"

namespace gatehouse::concurrency {
namespace {

namespace pb = etcdserverpb;

bool is_first(const pb::RangeResponse& first, const std::string& key) {
  return first.kvs_size() > 0 && first.kvs(0).key() == key;
}

void delete_if_unchanged(Service& service, const rpc::CallOptions& options,
                         const QueuePlace::Request& request, int64_t create_revision,
                         int64_t mod_revision) {
  const std::string key = place_key(request.prefix, request.lease);
  pb::TxnRequest txn;
  pb::Compare& compare = *txn.add_compare();
  compare.set_target(pb::Compare::MOD);
  compare.set_key(key);
  compare.set_mod_revision(mod_revision);
  pb::RequestOp* operation = txn.add_success();
  if (!request.own_lease && service.mixed_cluster && service.mixed_cluster()) {
    pb::TxnRequest& unless_first = *operation->mutable_request_txn();
    if_created_at(unless_first, request.prefix, create_revision - 1);
    unless_first.mutable_compare(0)->set_range_end(queue_end(request.prefix));
    unless_first.mutable_compare(0)->set_result(pb::Compare::GREATER);
    operation = unless_first.add_failure();
  }
  operation->mutable_request_delete_range()->set_key(key);
  service.farewells.call(service.target, client::kTxn.path, options, rpc::serialize_message(txn));
}

}  // namespace

// Outlives the place if the call is canceled.
struct QueuePlace::Write {
  void on_end(const Status& status, const pb::TxnResponse& response) {
    if (place != nullptr) {
      place->write_.reset();
      return status.ok() ? place->on_written(response) : place->done_(as_told(status));
    }
    if (status.ok() && response.succeeded() &&
        (request.own_lease || !is_first(response.responses(1).response_range(),
                                        place_key(request.prefix, request.lease)))) {
      options.peer = &peer;
      const int64_t revision = response.header().revision();
      delete_if_unchanged(service, options, request,
                          create_revision != 0 ? create_revision : revision, revision);
    }
    service.farewells.drop(farewell);
  }

  QueuePlace* place;
  Service& service;
  rpc::CallOptions options;
  env::PeerInfo peer;
  Request request;          // without the value
  int64_t create_revision;  // 0: this write creates the key
  uint64_t farewell = 0;
};

QueuePlace::QueuePlace(Service& service, const rpc::ServerCall& caller, Request request, Done done)
    : service_(service),
      caller_(caller),
      request_(std::move(request)),
      key_(place_key(request_.prefix, request_.lease)),
      done_(std::move(done)) {
  write(0, request_.value.value_or(""));
}

QueuePlace::~QueuePlace() {
  if (write_ == nullptr) return;
  write_->place = nullptr;
  write_->farewell = service_.farewells.keep(std::move(call_));
}

void QueuePlace::leave() {
  if (waiting_revision_ == 0) return;
  delete_if_unchanged(service_, options_for(caller_), request_, create_revision_,
                      std::exchange(waiting_revision_, 0));
}

void QueuePlace::write(int64_t create_revision, const std::string& value) {
  create_revision_ = create_revision;
  waiting_revision_ = 0;
  pb::TxnRequest txn;
  if_created_at(txn, key_, create_revision);
  pb::PutRequest& put = *txn.add_success()->mutable_request_put();
  put.set_key(key_);
  put.set_value(value);
  put.set_lease(request_.lease);
  *txn.add_success()->mutable_request_range() = first_in_queue(request_.prefix);
  txn.add_failure()->mutable_request_range()->set_key(key_);
  *txn.add_failure()->mutable_request_range() = first_in_queue(request_.prefix);
  write_ =
      std::make_shared<Write>(Write{this,
                                    service_,
                                    options_for(caller_),
                                    caller_.peer(),
                                    {request_.prefix, request_.lease, request_.own_lease, {}, {}},
                                    create_revision});
  call_ = client::call(
      service_.target, client::kTxn, write_->options, txn,
      [write = write_](const rpc::CallResult& result, const pb::TxnResponse& response) {
        const bool malformed = result.status.ok() && response.responses_size() != 2;
        write->on_end(
            malformed ? internal_error("the member's response is malformed") : result.status,
            response);
      });
}

void QueuePlace::on_written(const pb::TxnResponse& response) {
  last_header_ = response.header();
  if (create_revision_ == 0) first_header_ = last_header_;
  const bool first = is_first(response.responses(1).response_range(), key_);
  if (!response.succeeded()) {
    const pb::RangeResponse& found = response.responses(0).response_range();
    return found.kvs_size() > 0 ? adopt(found.kvs(0), first)
                                : write(0, request_.value.value_or(""));
  }
  if (create_revision_ == 0) create_revision_ = last_header_.revision();
  if (first) return done_(Status());
  waiting_revision_ = last_header_.revision();
  turn_.emplace(service_.target, options_for(caller_), request_.prefix, create_revision_ - 1,
                [this](const Status& status) { status.ok() ? confirm() : done_(status); });
}

void QueuePlace::adopt(const mvccpb::KeyValue& pair, bool first) {
  create_revision_ = pair.create_revision();
  std::string value = request_.value.value_or(pair.value());
  if (!first || value != pair.value()) return write(create_revision_, value);
  pb::RangeRequest at_creation = first_in_queue(request_.prefix);
  at_creation.set_revision(create_revision_);
  call_ = client::call(service_.target, client::kRange, options_for(caller_), at_creation,
                       [this, value = std::move(value)](const rpc::CallResult& result,
                                                        const pb::RangeResponse& response) {
                         const bool never_waited = result.status.ok() && is_first(response, key_);
                         never_waited ? done_(Status()) : write(create_revision_, value);
                       });
}

// While it waited, the lease may have ended, or another call may have adopted the key.
void QueuePlace::confirm() {
  pb::RangeRequest range;
  range.set_key(key_);
  call_ = client::call(service_.target, client::kRange, options_for(caller_), range,
                       [this](const rpc::CallResult& result, const pb::RangeResponse& response) {
                         if (!result.status.ok()) return done_(as_told(result.status));
                         const int64_t written = std::exchange(waiting_revision_, 0);
                         if (response.kvs_size() == 0) return done_(request_.expired);
                         const mvccpb::KeyValue& pair = response.kvs(0);
                         if (pair.mod_revision() != written)
                           return write(pair.create_revision(), pair.value());
                         last_header_ = response.header();
                         done_(Status());
                       });
}

}  // namespace gatehouse::concurrency
