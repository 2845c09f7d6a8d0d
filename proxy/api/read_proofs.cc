#include "proxy/api/read_proofs.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "common/base/check.h"
#include "common/codec/proto_fields.h"
#include "etcd/access/credentials.h"
#include "etcd/client/methods.h"
#include "etcd/errors.h"
#include "etcd/fields.h"
#include "etcd/usage/forwarded.h"
#include "proxy/api/concurrent_reads.h"
#include "proxy/keys/proof.h"
#include "proxy/mirror/history_check.h"
#include "proxy/upstream/releases.h"

namespace gatehouse::proxy::api {
namespace {

// Whether the entry can change a member's answer to a read.
bool affects_read(const rpc::Metadata::value_type& entry) {
  return etcd::is_credential(entry.first) || entry.first == "hasleader";
}

// The RangeResponses in a TxnResponse.
std::vector<std::string_view> ranges_in(std::string_view response) {
  std::vector<std::string_view> ranges;
  for (codec::ProtoFields field(response); field.next();) {
    if (field.number() != etcd::fields::TxnResponse::kResponses) continue;
    codec::ProtoFields operation(field.bytes());
    if (operation.next() && operation.number() == etcd::fields::ResponseOp::kResponseRange) {
      ranges.push_back(operation.bytes());
    }
  }
  return ranges;
}

}  // namespace

ReadProofs::ReadProofs(mirror::Reader& reader, Authorizer& authorizer, upstream::Upstream& upstream)
    : reader_(reader),
      authorizer_(authorizer),
      upstream_(upstream),
      executor_(upstream.executor()) {}

ReadProofs::~ReadProofs() { CHECK(lanes_.empty()); }

void ReadProofs::ask(const rpc::ServerCall& client, mirror::Mirror& mirror, etcd::KeyRange range,
                     mirror::Check check, Waiter& waiter) {
  CHECK(waiter.batch_ == nullptr);
  const rpc::Metadata& metadata = client.metadata();
  // One refused range would fail the whole call.
  const bool alone = check == mirror::Check::kProveAlone ||
                     authorizer_.was_refused(metadata, range) ||
                     !upstream::withstands_txn_reads(upstream_);
  if (check == mirror::Check::kProveMirror &&
      authorizer_.may_ask_for_all(metadata, mirror, range)) {
    range = mirror.range();
  }
  const auto lane = lane_for(metadata, alone ? &range : nullptr);
  if (lane->second.gathering == nullptr) {
    const auto added = gathering_.emplace(gathering_.end());
    added->lane = lane;
    added->list = &gathering_;
    added->place = added;
    added->max_connection = upstream_.last_connection();
    if (alone) added->client = usage::client_name(client.peer().address);
    lane->second.gathering = &*added;
    ++lane->second.batches;
    executor_.at_turn_end(*this);
  }
  Batch& batch = *lane->second.gathering;
  std::list<Waiter*>& waiters = item_for(batch, mirror, range).waiters;
  waiter.batch_ = &batch;
  waiter.list_ = &waiters;
  waiter.place_ = waiters.insert(waiters.end(), &waiter);
  ++batch.waiters;
  if (batch.items.size() >= max_items_) send(batch);
}

ReadProofs::Lanes::iterator ReadProofs::lane_for(const rpc::Metadata& metadata,
                                                 const etcd::KeyRange* alone) {
  lane_name_.clear();
  for (const auto& entry : metadata) {
    if (!affects_read(entry)) continue;
    codec::append_bytes_field(lane_name_, 1, entry.first);
    codec::append_bytes_field(lane_name_, 2, entry.second);
  }
  if (alone != nullptr) {
    codec::append_bytes_field(lane_name_, 3, alone->key);
    codec::append_bytes_field(lane_name_, 4, alone->end);
  }
  const auto [lane, added] = lanes_.try_emplace(lane_name_);
  if (added)
    std::ranges::copy_if(metadata, std::back_inserter(lane->second.metadata), affects_read);
  return lane;
}

ReadProofs::Item& ReadProofs::item_for(Batch& batch, mirror::Mirror& mirror,
                                       const etcd::KeyRange& range) {
  for (Item& item : batch.items) {
    if (item.mirror == &mirror && item.key == range.key && item.end == range.end) return item;
  }
  return batch.items.emplace_back(
      Item{&mirror, reader_.shared_list(), std::string(range.key), std::string(range.end)});
}

void ReadProofs::cancel(Waiter& waiter) {
  Batch* const batch = std::exchange(waiter.batch_, nullptr);
  if (batch == nullptr) return;
  waiter.list_->erase(waiter.place_);
  release(*batch);
}

// Destroys the batch, and cancels its call, once nobody waits for it.
void ReadProofs::release(Batch& batch) {
  if (--batch.waiters > 0) return;
  const auto lane = batch.lane;
  move(batch, unsettled_);
  unsettled_.erase(batch.place);
  if (--lane->second.batches == 0) lanes_.erase(lane);
}

void ReadProofs::move(Batch& batch, std::list<Batch>& list) {
  Lane& lane = batch.lane->second;
  if (batch.list == &gathering_) lane.gathering = nullptr;
  if (batch.list == &sent_) {
    keys_in_flight_ -= batch.keys;
    if (--lane.in_flight == 0 && lane.gathering != nullptr) executor_.at_turn_end(*this);
  }
  if (&list == &sent_) ++lane.in_flight;
  list.splice(list.end(), *std::exchange(batch.list, &list), batch.place);
}

void ReadProofs::on_turn_end() {
  // A reader that is answered may cancel others, so each batch goes to the back before its turn.
  for (size_t left = unsettled_.size(); left > 0 && !unsettled_.empty(); --left) {
    Batch& batch = unsettled_.front();
    move(batch, unsettled_);
    settle(batch);
  }
  const auto is_due = [this](const Batch& batch) {
    const Lane& lane = batch.lane->second;
    return lane.in_flight == 0 || executor_.now_ms() >= lane.sent_ms + mirror::Reader::kOverlapMs;
  };
  if (std::ranges::any_of(gathering_, is_due) && !company_.is_complete(gathered_readers())) {
    return timer_.arm(0);
  }
  for (auto next = gathering_.begin(); next != gathering_.end();) {
    Batch& batch = *next++;
    if (is_due(batch)) send(batch);
  }
  if (!gathering_.empty() || !unsettled_.empty()) timer_.arm(1);
}

size_t ReadProofs::gathered_readers() const {
  size_t readers = 0;
  for (const Batch& batch : gathering_) readers += batch.waiters;
  return readers;
}

size_t ReadProofs::prepare(Item& item) const {
  const mirror::Store::Basis basis = item.mirror->store.basis(item.range());
  item.view = basis.view;
  item.query = {.range = item.range(), .since = basis.complete_to, .values = true};
  if (item.range().point()) {
    // A key that has not changed since the store's version of it is that version.
    const mirror::Entry* const entry = basis.view->tree.find(item.key);
    item.query.since = entry != nullptr ? entry->revisions().modified : 0;
    return 1;
  }
  // Without values, etcd 3.7 needs only its index. A near member's events arrive soon enough.
  constexpr size_t kFewValues = 16;
  const size_t keys = basis.view->tree.count(item.range());
  const mirror::Mirror& mirror = *item.mirror;
  const bool index_suffices = !mirror.keys_only_with_lease() && mirror.history_id() == 0 &&
                              upstream_.round_trip_ms() <= ConcurrentReads::kMaxNearMs &&
                              !mirror.awaits_change(executor_.now_ms()) && keys > kFewValues;
  item.query.values = !index_suffices && basis.later_bytes <= kMaxRepeatedBytes;
  return std::max<size_t>(keys, 1);
}

void ReadProofs::send(Batch& batch) {
  move(batch, sent_);
  Lane& lane = batch.lane->second;
  lane.sent_ms = batch.asked_ms = executor_.now_ms();
  reader_.metrics().probes.add();
  const bool single = batch.items.size() == 1;
  std::string request;
  std::string operation;
  for (Item& item : batch.items) {
    const size_t keys = prepare(item);
    if (!batch.client) batch.keys += keys;
    if (single) {
      request = etcd::encode_proof_query(item.query);
      break;
    }
    operation.clear();
    codec::append_bytes_field(operation, etcd::fields::RequestOp::kRequestRange,
                              etcd::encode_proof_query(item.query));
    codec::append_bytes_field(request, etcd::fields::TxnRequest::kSuccess, operation);
  }
  keys_in_flight_ += batch.keys;
  rpc::CallOptions options;
  options.metadata = lane.metadata;
  options.metadata.emplace_back(usage::kPurpose, usage::kForPermission);
  if (batch.client) options.metadata.emplace_back(usage::kForwardedFor, *batch.client);
  options.max_receive_bytes = kMaxResponseBytes;
  upstream::CallKind kind{.repeat = upstream::Repeat::kUntilAnswered};
  if (!single) kind.max_connection = batch.max_connection;
  upstream::Target target(upstream_, kind);
  batch.call =
      rpc::call_unary(target, single ? client::kRange.path : client::kTxn.path, options, request,
                      [this, &batch](const rpc::CallResult& result, std::string_view response) {
                        const std::unique_ptr<rpc::ClientCall> done = std::move(batch.call);
                        on_answer(batch, result.status, response);
                      });
}

void ReadProofs::on_answer(Batch& batch, const Status& status, std::string_view response) {
  move(batch, unsettled_);
  company_.on_answer(batch.waiters + gathered_readers());
  batch.response = response;
  if (!status.ok() || !read_proofs(batch)) return settle(batch, note_failure(batch, status));
  const uint64_t now_ms = executor_.now_ms();
  batch.give_up_ms = now_ms + (now_ms - batch.asked_ms) / 2 + kSpareMs;
  const rpc::Metadata& metadata = batch.lane->second.metadata;
  for (const Item& item : batch.items) {
    item.mirror->count_received((mirror::kCallBytes + response.size()) / batch.items.size());
    item.mirror->note_quorum(now_ms);
    authorizer_.note_allowed(metadata, *item.mirror, item.range(),
                             {.revision = batch.header.revision, .asked_ms = batch.asked_ms});
  }
  settle(batch);
  if (!unsettled_.empty() && !timer_.armed()) timer_.arm(1);
}

bool ReadProofs::read_proofs(Batch& batch) {
  batch.header = mirror::header_of(batch.response);
  const std::vector<std::string_view> ranges = batch.items.size() == 1
                                                   ? std::vector<std::string_view>{batch.response}
                                                   : ranges_in(batch.response);
  if (ranges.size() != batch.items.size()) return false;
  auto range = ranges.begin();
  for (Item& item : batch.items) {
    std::optional<etcd::Proof> proof = etcd::parse_proof(*range++);
    if (!proof) return false;
    item.proof = *std::move(proof);
  }
  return true;
}

ReadProofs::Outcome::Kind ReadProofs::note_failure(const Batch& batch, const Status& why) {
  if (etcd::errors::kTooManyOps.matches(why)) {
    max_items_ = std::clamp<size_t>(batch.items.size() / 2, 1, max_items_);
  }
  if (why.code() == StatusCode::kResourceExhausted) return Outcome::Kind::kInconclusive;
  if (!mirror::is_denial(why)) return Outcome::Kind::kFailed;
  const rpc::Metadata& metadata = batch.lane->second.metadata;
  if (has_credentials(metadata)) {
    for (const Item& item : batch.items) authorizer_.note_refused(metadata, item.range(), why);
  } else {
    reader_.mirrors().suspect();
  }
  return Outcome::Kind::kRefused;
}

void ReadProofs::settle(Batch& batch, std::optional<Outcome::Kind> failure) {
  ++batch.waiters;  // so that it outlasts them
  for (Item& item : batch.items) {
    if (item.waiters.empty()) continue;
    const Outcome outcome = failure ? Outcome{*failure} : outcome_of(item, batch.header);
    if (outcome.kind == Outcome::Kind::kInconclusive) {
      if (executor_.now_ms() < batch.give_up_ms) continue;
      item.mirror->want_proof(std::max(batch.header.revision, item.query.since + 1));
    }
    if (outcome.kind == Outcome::Kind::kProven)
      item.mirror->confirm(outcome.revision, batch.asked_ms);
    while (!item.waiters.empty()) {
      Waiter& waiter = *item.waiters.front();
      cancel(waiter);
      waiter.on_proof(outcome);
    }
  }
  release(batch);
}

// The view from before the question is tried first, because it needs no lock.
ReadProofs::Outcome ReadProofs::outcome_of(Item& item, const etcd::ResponseHeader& header) {
  mirror::Mirror& mirror = *item.mirror;
  const int64_t revision = header.revision;
  const bool same_history = mirror.condition().contents == mirror::Contents::kProven &&
                            mirror.store.load() == item.view->load &&
                            revision >= std::max(item.view->revision, item.query.since);
  if (!same_history) return {};
  keys::Finding finding =
      keys::judge(item.view->tree, item.view->revision, item.query, item.proof, revision);
  if (!finding.keys && !finding.contradicted) {
    std::shared_ptr<const mirror::View> newer = mirror.store.view_up_to(revision);
    if (newer == nullptr || newer->load != item.view->load) return {};
    item.view = std::move(newer);
    finding = keys::judge(item.view->tree, item.view->revision, item.query, item.proof, revision);
  }
  if (finding.contradicted) {
    mirror.contradict(*item.view);
    return {};
  }
  if (!finding.keys) return {.kind = Outcome::Kind::kInconclusive};
  if (!item.range().point() && (!item.proof.changed.empty() || !item.query.values)) {
    const bool whole = item.range().covers(mirror.range());
    mirror.store.note_complete(*item.view, whole ? std::nullopt : std::optional(item.range()),
                               finding.complete_to);
  }
  mirror.set_identity(header);
  return {Outcome::Kind::kProven, *std::move(finding.keys), revision};
}

}  // namespace gatehouse::proxy::api
