#include "etcd/v2keys/expiry.h"

#include <algorithm>
#include <optional>

#include "common/rpc/typed.h"
#include "etcd/client/methods.h"
#include "etcd/v2keys/clock.h"
#include "etcd/v2keys/conversation.h"
#include "etcd/v2keys/lifetime.h"
#include "proto/rpc.pb.h"

namespace gatehouse::v2keys {

using etcdserverpb::Compare;
using etcdserverpb::DeleteRangeRequest;
using etcdserverpb::PutRequest;
using etcdserverpb::RangeRequest;
using etcdserverpb::RangeResponse;
using etcdserverpb::TxnRequest;

Expiry::Expiry(env::Executor& executor, env::Entropy& entropy, rpc::CallTarget& store,
               rpc::CallTarget& watches, const std::string& prefix)
    : executor_(executor),
      store_(store),
      watches_(watches),
      layout_(prefix),
      delay_ms_(entropy.below(kMaxDelayMs)),
      begin_timer_(executor, [this] { read(layout_.record(), 0); }),
      due_timer_(executor, [this] { end_due(); }) {
  begin_timer_.arm(0);
}

Expiry::~Expiry() = default;

rpc::CallOptions Expiry::call_options() const {
  constexpr uint64_t kTimeoutMs = 10'000;
  rpc::CallOptions options;
  options.deadline_ms = executor_.now_ms() + kTimeoutMs;
  return options;
}

void Expiry::read(const std::string& key, int64_t revision) {
  if (revision == 0) {
    nodes_.clear();
    by_end_.clear();
  }
  RangeRequest range;
  range.set_key(key);
  range.set_range_end(layout_.end());
  range.set_revision(revision);
  // Not keys_only, with which etcd 3.7 omits the leases.
  range.set_limit(page_keys_);
  range.set_serializable(true);
  reading_ =
      rpc::call_unary(store_, client::kRange.path, call_options(), rpc::serialize_message(range),
                      [this, revision](const rpc::CallResult& result, std::string_view message) {
                        if (result.status.code() == StatusCode::kResourceExhausted) {
                          page_keys_ = std::max<int64_t>(page_keys_ / 4, 1);
                        }
                        if (!result.status.ok()) return begin_timer_.arm(kRetryMs);
                        on_read(message, revision);
                      });
}

void Expiry::on_read(std::string_view message, int64_t revision) {
  RangeResponse found;
  if (!rpc::parse_message(message, found).ok()) return begin_timer_.arm(kRetryMs);
  for (const mvccpb::KeyValue& kv : found.kvs()) note(kv);
  if (revision == 0) revision = found.header().revision();
  if (found.more() && found.kvs_size() > 0) {
    return read(found.kvs(found.kvs_size() - 1).key() + '\0', revision);
  }
  StoreWatch::Reader& self = *this;
  watch_ = std::make_unique<StoreWatch>(watches_, rpc::CallOptions(), layout_, revision + 1, self);
  wait_for_next();
}

void Expiry::on_change(mvccpb::Event change) {
  forget(change.kv().key());
  if (change.type() == mvccpb::Event::PUT) note(change.kv());
}

void Expiry::on_watch_end(int64_t) {
  watch_.reset();
  begin_timer_.arm(kRetryMs);
}

void Expiry::note(const mvccpb::KeyValue& kv) {
  if (kv.lease() == 0) return;
  const std::optional<Layout::Place> place = layout_.place(kv.key());
  if (!place) return;
  const std::optional<int64_t> ends_ms = end_of(place->path, kv.lease());
  if (!ends_ms) return;
  nodes_[kv.key()] = {*ends_ms, kv.lease()};
  by_end_.emplace(*ends_ms, kv.key());
}

void Expiry::forget(const std::string& key) {
  const auto found = nodes_.find(key);
  if (found == nodes_.end()) return;
  by_end_.erase({found->second.ends_ms, key});
  nodes_.erase(found);
}

void Expiry::wait_for_next() {
  if (by_end_.empty()) return due_timer_.cancel();
  // Timers do not follow the time of day, which may be set.
  constexpr int64_t kLongest = 10'000;
  const int64_t left_ms = by_end_.begin()->first + static_cast<int64_t>(delay_ms_) - unix_ms();
  due_timer_.arm(static_cast<uint64_t>(std::clamp<int64_t>(left_ms, 0, kLongest)));
}

void Expiry::end_due() {
  const int64_t now = unix_ms() - static_cast<int64_t>(delay_ms_);
  while (!by_end_.empty() && by_end_.begin()->first <= now) {
    // The next goes when one of these is answered.
    if (under_way_.size() >= kEndsAtOnce) return;
    const std::string key = by_end_.begin()->second;
    const int64_t lease = nodes_.at(key).lease;
    forget(key);
    end(key, lease);
  }
  wait_for_next();
}

void Expiry::end(const std::string& key, int64_t lease) {
  const Layout::Place place = *layout_.place(key);
  TxnRequest txn;
  Compare& compare = *txn.add_compare();
  compare.set_key(key);
  compare.set_target(Compare::LEASE);
  compare.set_lease(lease);
  DeleteRangeRequest& range = *txn.add_success()->mutable_request_delete_range();
  range.set_key(key);
  if (place.directory) range.set_range_end(layout_.behind(place.path));
  PutRequest& record = *txn.add_success()->mutable_request_put();
  record.set_key(layout_.record());
  record.set_value("expire " + place.path);
  under_way_[key] =
      rpc::call_unary(store_, client::kTxn.path, call_options(), rpc::serialize_message(txn),
                      [this, key, lease](const rpc::CallResult& result, std::string_view) {
                        // Where nobody could end it now, it is tried again.
                        if (!result.status.ok() && !nodes_.contains(key)) {
                          const int64_t later = unix_ms() + static_cast<int64_t>(kRetryMs);
                          nodes_[key] = {later, lease};
                          by_end_.emplace(later, key);
                        }
                        under_way_.erase(key);
                        end_due();
                      });
}

}  // namespace gatehouse::v2keys
