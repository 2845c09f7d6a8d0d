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
      delay_ms_(kMinDelayMs + static_cast<int64_t>(entropy.below(kMaxDelayMs - kMinDelayMs))),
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
  // Known nodes keep their age, since an election may be what has ended the watch.
  for (auto& [key, node] : nodes_) node.listed = false;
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
  for (auto next = nodes_.begin(); next != nodes_.end();) {
    const auto node = next++;
    if (!node->second.listed) forget(node->first);
  }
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

bool Expiry::is_known(const std::string& key, int64_t lease, int64_t revision) const {
  const auto found = nodes_.find(key);
  return found != nodes_.end() && found->second.lease == lease &&
         found->second.revision == revision;
}

void Expiry::note(const mvccpb::KeyValue& kv) {
  if (kv.lease() == 0) return;
  const std::optional<Layout::Place> place = layout_.place(kv.key());
  if (!place) return;
  const std::optional<int64_t> ends_ms = end_of(place->path, kv.lease());
  if (!ends_ms) return;
  if (is_known(kv.key(), kv.lease(), kv.mod_revision())) {
    nodes_.at(kv.key()).listed = true;
    return;
  }
  forget(kv.key());
  nodes_[kv.key()] = {
      .lease = kv.lease(), .revision = kv.mod_revision(), .granted_by_ms = now_ms()};
  // If the hint is too late, the lease deletes a file, but would leave a directory's contents.
  schedule(kv.key(), place->directory ? 0 : *ends_ms - unix_ms());
}

void Expiry::forget(const std::string& key) {
  const auto found = nodes_.find(key);
  if (found == nodes_.end()) return;
  by_due_.erase({found->second.due_ms, key});
  nodes_.erase(found);
}

void Expiry::schedule(const std::string& key, int64_t wait_ms) {
  Ending& node = nodes_.at(key);
  by_due_.erase({node.due_ms, key});
  node.due_ms = now_ms() + wait_ms + delay_ms_;
  by_due_.emplace(node.due_ms, key);
}

void Expiry::wait_for_next() {
  if (by_due_.empty()) return due_timer_.cancel();
  due_timer_.arm(static_cast<uint64_t>(std::max<int64_t>(by_due_.begin()->first - now_ms(), 0)));
}

void Expiry::end_due() {
  while (!by_due_.empty() && by_due_.begin()->first <= now_ms()) {
    // The next goes when one of these is answered.
    if (under_way_.size() >= kEndsAtOnce) return;
    ask_for_lease(by_due_.extract(by_due_.begin()).value().second);
  }
  wait_for_next();
}

void Expiry::call(const std::string& key, std::string_view method, std::string_view request,
                  const OnAnswer& on_answer) {
  const auto done = [this, key, on_answer, lease = nodes_.at(key).lease,
                     revision = nodes_.at(key).revision](const rpc::CallResult& result,
                                                         std::string_view message) {
    under_way_.erase(key);
    if (is_known(key, lease, revision)) {
      result.status.ok() ? on_answer(message) : schedule(key, kRetryMs);
    }
    end_due();
  };
  under_way_[key] = rpc::call_unary(store_, method, call_options(), request, done);
}

void Expiry::ask_for_lease(const std::string& key) {
  etcdserverpb::LeaseTimeToLiveRequest request;
  request.set_id(nodes_.at(key).lease);
  call(key, client::kLeaseTimeToLive.path, rpc::serialize_message(request),
       [this, key](std::string_view message) { on_lease(key, message); });
}

void Expiry::on_lease(const std::string& key, std::string_view message) {
  constexpr int64_t kMaxSeconds = int64_t{1} << 40;
  etcdserverpb::LeaseTimeToLiveResponse lease;
  // An unknown lease proves nothing: a leader of etcd 3.4 may not have applied the grant yet. If
  // the lease has ended, the watch reports the deletion.
  if (!rpc::parse_message(message, lease).ok() || lease.grantedttl() <= 0) {
    return schedule(key, kRetryMs);
  }
  const int64_t granted_s = std::min(lease.grantedttl(), kMaxSeconds);
  // The remaining time is rounded down.
  const int64_t passed_s = granted_s - std::clamp<int64_t>(lease.ttl(), 0, granted_s) - 1;
  Ending& node = nodes_.at(key);
  node.granted_by_ms = std::min(node.granted_by_ms, now_ms() - passed_s * 1000);
  const int64_t left_ms = node.granted_by_ms + (granted_s - kGraceSeconds) * 1000 - now_ms();
  left_ms > 0 ? schedule(key, left_ms) : end(key);
}

void Expiry::end(const std::string& key) {
  const Layout::Place place = *layout_.place(key);
  const Ending& node = nodes_.at(key);
  TxnRequest txn;
  Compare& compare = *txn.add_compare();
  compare.set_key(key);
  compare.set_target(Compare::LEASE);
  compare.set_lease(node.lease);
  // Writers with wrong clocks can use the same lease ID again.
  add_modified(txn, key, Compare::EQUAL, node.revision);
  DeleteRangeRequest& range = *txn.add_success()->mutable_request_delete_range();
  range.set_key(key);
  if (place.directory) range.set_range_end(layout_.behind(place.path));
  PutRequest& record = *txn.add_success()->mutable_request_put();
  record.set_key(layout_.record());
  record.set_value("expire " + place.path);
  call(key, client::kTxn.path, rpc::serialize_message(txn),
       [this, key](std::string_view) { forget(key); });
}

}  // namespace gatehouse::v2keys
