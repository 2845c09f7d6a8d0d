#include "proxy/upstream/questions.h"

#include <algorithm>
#include <functional>
#include <iterator>
#include <utility>

#include "common/base/check.h"
#include "common/codec/proto_fields.h"
#include "etcd/access/credentials.h"
#include "etcd/access_grant.h"
#include "etcd/client/methods.h"
#include "etcd/errors.h"
#include "etcd/fields.h"
#include "etcd/usage/forwarded.h"
#include "proxy/upstream/releases.h"

namespace gatehouse::upstream {
namespace {

size_t weight_of(const Question& question) {
  return question.client.empty() ? 16 + question.keys + question.bytes / 16 : 0;
}

bool affects_answer(const rpc::Metadata::value_type& entry) {
  return etcd::is_credential(entry.first) || entry.first == "hasleader";
}

// Removes the header that a response begins with, and returns it.
std::string_view take_header(std::string_view& response) {
  codec::ProtoFields field(response);
  if (!field.next() || !field.is_bytes() ||
      field.number() != etcd::fields::RangeResponse::kHeader) {
    return {};
  }
  const std::string_view header = field.bytes();
  response = {header.end(), response.end()};
  return header;
}

// The RangeResponses in a TxnResponse, without their headers.
std::vector<std::string_view> ranges_in(std::string_view response) {
  std::vector<std::string_view> ranges;
  for (codec::ProtoFields field(response); field.next();) {
    if (field.number() != etcd::fields::TxnResponse::kResponses) continue;
    codec::ProtoFields operation(field.bytes());
    if (operation.next() && operation.number() == etcd::fields::ResponseOp::kResponseRange) {
      take_header(ranges.emplace_back(operation.bytes()));
    }
  }
  return ranges;
}

}  // namespace

bool Questions::Batch::has(Question::Kind kind) const {
  return std::ranges::contains(items, kind, &Item::kind);
}

Questions::Questions(Upstream& upstream, metrics::Counter authorizations, metrics::Counter probes)
    : upstream_(upstream),
      executor_(upstream.executor()),
      authorizations_(authorizations),
      probes_(probes) {}

Questions::~Questions() { CHECK(batches_.empty() && lanes_.empty()); }

bool Questions::can_share() const {
  return withstands_txn_reads(upstream_) && !upstream_.alarms().no_space;
}

void Questions::ask(const rpc::Metadata& metadata, const Question& question, Waiter& waiter) {
  CHECK(waiter.batch_ == nullptr);
  const auto lane = lane_for(metadata, question);
  Batch* batch = lane->second.gathering;
  if (batch == nullptr) batch = &start_batch(lane, question.client);
  const size_t hash = std::hash<std::string_view>()(question.request);
  const auto same = std::ranges::find_if(batch->items, [&](const Item& each) {
    return each.hash == hash && each.kind == question.kind &&
           batch->request_of(each) == question.request;
  });
  auto item = static_cast<size_t>(same - batch->items.begin());
  if (same == batch->items.end()) {
    const bool full =
        item >= max_operations_ || batch->weight + weight_of(question) > kMaxCallWeight;
    if (full && item > 0) {
      send(*batch);
      batch = &start_batch(lane, question.client);
      item = 0;
    }
    add_item(*batch, question, hash);
  }
  waiter.batch_ = batch;
  waiter.seat_ = batch->seats.size();
  batch->seats.push_back({&waiter, item});
  ++batch->waiters;
  ++gathered_;
}

Questions::Lanes::iterator Questions::lane_for(const rpc::Metadata& metadata,
                                               const Question& question) {
  lane_name_ = {question.own ? 'O' : '-', question.serializable ? 'S' : '-'};
  for (const auto& entry : metadata) {
    if (!affects_answer(entry)) continue;
    codec::append_bytes_field(lane_name_, 1, entry.first);
    codec::append_bytes_field(lane_name_, 2, entry.second);
  }
  if (question.alone || !question.client.empty() || !can_share()) {
    codec::append_bytes_field(lane_name_, 3 + static_cast<uint32_t>(question.kind),
                              question.request);
  }
  const auto [lane, added] = lanes_.try_emplace(lane_name_);
  if (added) {
    std::ranges::copy_if(metadata, std::back_inserter(lane->second.metadata), affects_answer);
    lane->second.own = question.own;
  }
  return lane;
}

Questions::Batch& Questions::start_batch(Lanes::iterator lane, std::string_view client) {
  const auto batch = batches_.emplace(batches_.end());
  batch->place = batch;
  batch->lane = lane;
  batch->client = client;
  batch->max_connection = upstream_.last_connection();
  lane->second.gathering = &*batch;
  ++lane->second.batches;
  gathering_.push_back(&*batch);
  executor_.at_turn_end(*this);
  return *batch;
}

// Encoded messages merge when they are concatenated.
void Questions::add_item(Batch& batch, const Question& question, size_t hash) {
  const size_t size = question.request.size();
  Item& item = batch.items.emplace_back(question.kind, hash, 0, size);
  if (item.is_range()) {
    codec::append_tag(batch.txn, etcd::fields::TxnRequest::kSuccess, codec::WireType::kBytes);
    codec::append_varint(batch.txn, 1 + codec::varint_size(size) + size);
    codec::append_bytes_field(batch.txn, etcd::fields::RequestOp::kRequestRange, question.request);
  } else {
    batch.txn += question.request;
  }
  item.offset = batch.txn.size() - size;
  batch.weight += weight_of(question);
  weight_ += weight_of(question);
}

void Questions::cancel(Waiter& waiter) {
  Batch* const batch = std::exchange(waiter.batch_, nullptr);
  if (batch == nullptr) return;
  batch->seats[waiter.seat_].waiter = nullptr;
  if (batch->state == Batch::State::kAnswered) return;
  if (batch->waiters == 1) {
    leave_lane(*batch);
    batches_.erase(batch->place);
    return;
  }
  --batch->waiters;
  --(batch->state == Batch::State::kGathering ? gathered_ : batch->lane->second.in_flight);
}

void Questions::leave_lane(Batch& batch) {
  if (batch.state == Batch::State::kGathering) end_gathering(batch);
  Lane& lane = batch.lane->second;
  lane.in_flight -= batch.waiters;
  weight_ -= batch.weight;
  if (lane.gathering != nullptr) executor_.at_turn_end(*this);
  if (--lane.batches == 0) lanes_.erase(batch.lane);
}

void Questions::end_gathering(Batch& batch) {
  batch.state = Batch::State::kSent;
  Lane& lane = batch.lane->second;
  lane.gathering = nullptr;
  lane.in_flight += batch.waiters;
  gathered_ -= batch.waiters;
  std::erase(gathering_, &batch);
}

bool Questions::is_due(const Batch& batch) const {
  const Lane& lane = batch.lane->second;
  return lane.in_flight < kFewWaiters || executor_.now_ms() >= lane.sent_ms + kOverlapMs;
}

void Questions::on_turn_end() {
  const auto due = [this](const Batch* batch) { return is_due(*batch); };
  if (std::ranges::any_of(gathering_, due) && !company_.is_complete(gathered_)) {
    return timer_.arm(0);
  }
  for (Batch* const batch : std::exchange(gathering_, {})) {
    if (is_due(*batch)) {
      send(*batch);
    } else {
      gathering_.push_back(batch);
    }
  }
  if (!gathering_.empty()) timer_.arm(1);
}

void Questions::send(Batch& batch) {
  end_gathering(batch);
  Lane& lane = batch.lane->second;
  lane.sent_ms = batch.sent_ms = executor_.now_ms();
  const Item& first = batch.items.front();
  if (batch.seats.size() == 1 && first.kind == Question::Kind::kGet) {
    return batch.seats.front().waiter->on_alone();
  }
  (batch.has(Question::Kind::kPermission) ? authorizations_ : probes_).add();
  CallKind kind{.repeat = Repeat::kUntilAnswered, .own = lane.own};
  if (batch.items.size() > 1) kind.max_connection = batch.max_connection;
  const bool as_range = batch.items.size() == 1 && first.is_range();
  Target target(upstream_, kind);
  batch.call = rpc::call_unary(
      target, as_range ? client::kRange.path : client::kTxn.path, options_for(batch),
      as_range ? batch.request_of(first) : batch.txn,
      [this, &batch](const rpc::CallResult& result, std::string_view response) {
        on_response(batch, result.status, response);
      },
      [&batch](const rpc::Metadata& initial) { batch.initial = initial; });
}

rpc::CallOptions Questions::options_for(const Batch& batch) {
  using enum Question::Kind;
  rpc::CallOptions options{.metadata = batch.lane->second.metadata};
  const bool checks = batch.has(kPermission);
  const std::string_view purpose =
      checks || batch.has(kProof) ? usage::kForPermission : usage::kForMirror;
  options.metadata.emplace_back(usage::kPurpose, batch.has(kGet) ? usage::kForGets : purpose);
  if (checks) options.metadata.emplace_back(etcd::kAskGrantKey, "true");
  if (!batch.client.empty()) options.metadata.emplace_back(usage::kForwardedFor, batch.client);
  if (checks || batch.has(kRevision)) options.deadline_ms = batch.sent_ms + kTimeoutMs;
  const bool one_proof = batch.items.size() == 1 && batch.has(kProof);
  options.max_receive_bytes = one_proof ? kMaxProofBytes : kMaxSharedBytes;
  return options;
}

void Questions::on_response(Batch& batch, const Status& status, std::string_view response) {
  leave_lane(batch);
  batch.state = Batch::State::kAnswered;
  std::list<Batch> answered;  // keeps the call, which owns the arguments
  answered.splice(answered.end(), batches_, batch.place);
  company_.on_answer(batch.waiters + gathered_);
  if (etcd::errors::kTooManyOps.matches(status) && batch.items.size() > 1) {
    max_operations_ = std::min(max_operations_, batch.items.size() / 2);
  }

  const size_t call_bytes = response.size() / batch.waiters;
  const etcd::ResponseHeader header = etcd::parse_header(take_header(response));
  const bool shared = batch.items.size() > 1;
  std::vector<std::string_view> fields = shared ? ranges_in(response) : std::vector{response};
  const bool complete =
      !shared || std::ssize(fields) == std::ranges::count_if(batch.items, &Item::is_range);
  const Status outcome =
      status.ok() && !complete ? internal_error("a transaction's response is incomplete") : status;
  for (size_t i = 0; shared && outcome.ok() && i < batch.items.size(); ++i) {
    if (!batch.items[i].is_range()) fields.emplace(fields.begin() + static_cast<ptrdiff_t>(i));
  }
  // A waiter that is answered may cancel others.
  for (const Seat& seat : batch.seats) {
    if (seat.waiter == nullptr) continue;
    seat.waiter->batch_ = nullptr;
    seat.waiter->on_answered({outcome, shared, batch.sent_ms, batch.initial, header,
                              outcome.ok() ? fields[seat.item] : std::string_view(), call_bytes});
  }
}

}  // namespace gatehouse::upstream
