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
using etcdserverpb::TxnRequest;

Expiry::Expiry(env::Executor& executor, env::Entropy& entropy, rpc::CallTarget& store,
               rpc::CallTarget& watches, const std::string& prefix)
    : executor_(executor),
      store_(store),
      watches_(watches),
      layout_(prefix),
      delay_ms_(entropy.below(kMaxDelayMs)),
      begin_timer_(executor, [this] { read_all(); }),
      due_timer_(executor, [this] { end_due(); }) {
  begin_timer_.arm(0);
}

Expiry::~Expiry() = default;

rpc::CallOptions Expiry::call_options() const {
  constexpr uint64_t kTimeoutMs = 10'000;
  rpc::CallOptions options;
  options.max_silence_ms = kTimeoutMs;
  return options;
}

// With values, because etcd 3.7 omits the leases from a list of keys.
void Expiry::read_all() {
  nodes_.clear();
  by_end_.clear();
  pager_ = client::Pager({layout_.record(), layout_.end()}, /*revision=*/0, /*serializable=*/true);
  read_page();
}

void Expiry::read_page() {
  rpc::CallOptions options = call_options();
  options.max_receive_bytes = pager_.max_response_bytes();
  reading_ =
      rpc::call_unary(store_, client::kRange.path, options, pager_.request(),
                      [this](const rpc::CallResult& result, std::string_view message) {
                        if (result.status.ok()) return on_page(message);
                        pager_.shrink(result.status) ? read_page() : begin_timer_.arm(kRetryMs);
                      });
}

void Expiry::on_page(std::string_view message) {
  const auto page = pager_.read(message, [this](const etcd::KeyValue&, std::string_view pair) {
    if (mvccpb::KeyValue kv; rpc::parse_message(pair, kv).ok()) note(kv);
  });
  if (!page.ok()) return begin_timer_.arm(kRetryMs);
  if (!pager_.done()) return read_page();
  StoreWatch::Reader& self = *this;
  watch_ = std::make_unique<StoreWatch>(watches_, rpc::CallOptions(), layout_,
                                        pager_.revision() + 1, self);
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
