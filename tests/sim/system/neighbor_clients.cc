#include "tests/sim/system/neighbor_clients.h"

#include <algorithm>
#include <utility>

namespace gatehouse::system_sim {
namespace {

// A burst of puts must exceed 1 MiB before any of them waits, so those bursts are rarer.
constexpr uint64_t kPutBurstIntervalMs = 2500;
constexpr uint64_t kBurstIntervalMs = 1000;
constexpr size_t kLargePutBytes = size_t{32} << 10;
constexpr size_t kBurstCalls = 64;
constexpr uint64_t kUnhurriedMs = 3000;

etcdserverpb::PutRequest tagged_put(std::string key, WriteAudit::Id id, size_t padding) {
  etcdserverpb::PutRequest request;
  request.set_key(std::move(key));
  request.set_value(WriteAudit::tag_of(id).append(padding, 'n'));
  return request;
}

etcdserverpb::RangeRequest list_of(const std::string& prefix) {
  etcdserverpb::RangeRequest request;
  request.set_key(prefix);
  request.set_range_end(prefix_end(prefix));
  return request;
}

// Like the transaction that takes a lock, it is a list for the queue, and changes data.
etcdserverpb::TxnRequest list_and_put(etcdserverpb::RangeRequest list,
                                      etcdserverpb::PutRequest put) {
  etcdserverpb::TxnRequest request;
  *request.add_success()->mutable_request_range() = std::move(list);
  *request.add_success()->mutable_request_put() = std::move(put);
  return request;
}

}  // namespace

Neighbor::Neighbor(World& world, HostId proxy, WriteAudit& audit, const Habits& habits)
    : Client(world, habits.load == Load::kPuts ? kPutBurstIntervalMs : kBurstIntervalMs),
      audit_(audit),
      habits_(habits),
      timeout_ms_(habits.temper == Temper::kRetries ? kernel_.between(100, 1000) : kNever) {
  for (size_t i = 0; i < habits.connections; ++i) sessions_.emplace_back(world, proxy, "root");
}

void Neighbor::step() {
  if (habits_.temper == Temper::kCancels) {
    for (const auto& [number, pending] : std::exchange(pending_, {})) {
      pending.session->cancel(pending.call);
      if (pending.write) audit_.on_given_up(*pending.write);
    }
  }
  // The limit keeps a seed cheap while the cluster is stalled.
  if (pending_.size() > kBurstCalls) return;
  const size_t calls = habits_.load == Load::kPuts ? kBurstCalls : kernel_.between(8, kBurstCalls);
  for (size_t i = 0; i < calls; ++i) {
    send(sessions_[i % sessions_.size()], habits_.temper == Temper::kRetries ? 2 : 0);
  }
}

void Neighbor::send(Session& session, int retries_left) {
  const Pending pending{.session = &session,
                        .call = {},
                        .retries_left = retries_left,
                        .sent_ms = now_ms(),
                        .epoch = world_.ledger.epoch(),
                        .acknowledged = world_.acknowledged,
                        .write = {}};
  switch (habits_.load) {
    case Load::kPuts:
      return put(pending);
    case Load::kLists:
      return list(pending);
    case Load::kTransactions:
      return transact(pending);
    case Load::kLogins:
      return log_in(pending);
  }
}

template <typename Response, typename Request, typename Check>
void Neighbor::call(Pending pending, std::string_view path, const Request& request, Check check) {
  const uint64_t number = ++calls_;
  pending.call = pending.session->call<Response>(
      path, request, timeout_ms_,
      [this, number, check](const Status& status, const Response& response) {
        const Pending ended = pending_.extract(number).mapped();
        if (status.ok()) {
          succeeded_ms_ = std::max(succeeded_ms_, ended.sent_ms);
          return check(ended, response);
        }
        if (ended.write) audit_.on_given_up(*ended.write);
        if (ended.retries_left > 0) send(*ended.session, ended.retries_left - 1);
      });
  pending_.emplace(number, pending);
}

void Neighbor::put(Pending pending) {
  pending.write = audit_.begin(*pending.session);
  call<etcdserverpb::PutResponse>(
      pending, "/etcdserverpb.KV/Put",
      tagged_put(kNeighborPrefix + std::to_string(calls_ % kNeighborKeys), *pending.write,
                 kernel_.one_in(4) ? 0 : kLargePutBytes),
      [this](const Pending& ended, const auto& response) {
        audit_.on_acknowledged(*ended.write, response.header().revision());
      });
}

void Neighbor::list(const Pending& pending) {
  etcdserverpb::RangeRequest request = list_of(kNeighborPrefix);
  // The proxy would merge identical lists.
  request.set_limit(static_cast<int64_t>(1000 + calls_));
  call<etcdserverpb::RangeResponse>(pending, "/etcdserverpb.KV/Range", request,
                                    [this](const Pending& ended, const auto& response) {
                                      check_list(ended, response, response.header().revision());
                                    });
}

void Neighbor::transact(Pending pending) {
  pending.write = audit_.begin(*pending.session);
  call<etcdserverpb::TxnResponse>(
      pending, "/etcdserverpb.KV/Txn",
      list_and_put(list_of(kNeighborPrefix),
                   tagged_put(std::string(kNeighborPrefix) + "last", *pending.write, 0)),
      [this](const Pending& ended, const auto& response) {
        if (response.responses_size() != 2) return fail_safety("a Txn lacks a response");
        audit_.on_acknowledged(*ended.write, response.header().revision());
        check_list(ended, response.responses(0).response_range(), response.header().revision() - 1);
      });
}

void Neighbor::log_in(const Pending& pending) {
  const bool right = !kernel_.one_in(3);
  etcdserverpb::AuthenticateRequest request;
  request.set_name("guest");
  request.set_password(right ? kPassword : std::to_string(calls_));
  call<etcdserverpb::AuthenticateResponse>(pending, "/etcdserverpb.Auth/Authenticate", request,
                                           [this, right](const Pending&, const auto& response) {
                                             if (!right)
                                               fail_safety("a wrong password was accepted");
                                             if (response.token().empty())
                                               fail_safety("a login returned no token");
                                           });
}

void Neighbor::check_list(const Pending& pending, const etcdserverpb::RangeResponse& list,
                          int64_t revision) {
  if (pending.epoch != world_.ledger.epoch()) return;  // it may be from before the restore
  ++world_.counts.answers;
  std::string records;
  for (const auto& pair : list.kvs()) pair.AppendToString(&records);
  const Epoch& history = world_.history();
  const std::string what = "its list at revision " + std::to_string(revision);
  if (revision > history.revision() || history.range(kNeighborPrefix, revision) != records) {
    return fail_safety(what + " is not in the cluster's history");
  }
  if (revision < pending.acknowledged) {
    fail_safety(what + " missed acknowledged revision " + std::to_string(pending.acknowledged));
  }
  world_.acknowledged = std::max(world_.acknowledged, revision);
}

HastyWriter::HastyWriter(World& world, HostId proxy, WriteAudit& audit)
    : Client(world, /*interval_ms=*/100), audit_(audit), session_(world, proxy, "root") {}

void HastyWriter::step() {
  if (!waiting_) write(kernel_.between(10, 150));
}

void HastyWriter::write(uint64_t timeout_ms) {
  waiting_ = true;
  const WriteAudit::Id id = audit_.begin(session_);
  const auto done = [this, id, timeout_ms, sent_ms = now_ms()](const Status& status,
                                                               const auto& response) {
    waiting_ = false;
    if (status.ok()) {
      succeeded_ms_ = sent_ms;
      return audit_.on_acknowledged(id, response.header().revision());
    }
    audit_.on_given_up(id);
    if (timeout_ms != kUnhurriedMs) write(kUnhurriedMs);
  };
  const std::string directory = kernel_.one_in(2) ? kNeighborPrefix : "/locks/";
  const etcdserverpb::PutRequest put =
      tagged_put(directory + "owner", id, kernel_.one_in(8) ? kLargePutBytes / 2 : 0);
  if (!kernel_.one_in(3)) {
    session_.call<etcdserverpb::PutResponse>("/etcdserverpb.KV/Put", put, timeout_ms, done);
    return;
  }
  etcdserverpb::RangeRequest list = list_of(directory);
  list.set_keys_only(true);
  session_.call<etcdserverpb::TxnResponse>("/etcdserverpb.KV/Txn", list_and_put(list, put),
                                           timeout_ms, done);
}

}  // namespace gatehouse::system_sim
