#include "etcd/v2keys/write.h"

#include <algorithm>
#include <utility>

#include "etcd/client/methods.h"
#include "etcd/v2keys/lifetime.h"

namespace gatehouse::v2keys {

using etcdserverpb::Compare;
using etcdserverpb::LeaseGrantRequest;
using etcdserverpb::LeaseGrantResponse;
using etcdserverpb::PutRequest;
using etcdserverpb::RangeRequest;
using etcdserverpb::TxnRequest;
using etcdserverpb::TxnResponse;

namespace {

void add_directory(etcdserverpb::RequestOp& op, std::string key) {
  op.mutable_request_put()->set_key(std::move(key));
}

}  // namespace

Call Write::commit(TxnRequest message, std::string_view action, std::string_view path,
                   std::string_view looked_at, OnDone done, OnPresent otherwise) {
  PutRequest& record = *message.add_success()->mutable_request_put();
  record.set_key(layout_.record());
  record.set_value(std::string(action) + " " + std::string(path));
  add_range(*message.add_failure(), layout_.file(looked_at));
  // Not keys_only, with which etcd 3.7 omits the directory's lease.
  add_range(*message.add_failure(), layout_.directory(looked_at), layout_.behind(looked_at),
            /*limit=*/2);
  return txn(message,
             [done = std::move(done),
              otherwise = std::move(otherwise)](const TxnResponse& answer) -> Step {
               if (answer.succeeded()) return done(answer);
               Present present;
               present.revision = answer.header().revision();
               if (answer.responses_size() == 2) {
                 const auto& file = answer.responses(0).response_range().kvs();
                 const auto& below = answer.responses(1).response_range().kvs();
                 if (!file.empty()) present.file = file[0];
                 present.below.assign(below.begin(), below.end());
               }
               return otherwise(present);
             });
}

void Write::add_ancestors(TxnRequest& message, std::string_view path) const {
  const std::vector<std::string> above = ancestors_of(path);
  if (above.empty()) return;
  for (const std::string& ancestor : above) add_absent(message, layout_.file(ancestor));
  // Where the nearest directory has its key, so have those above it.
  TxnRequest& missing = *message.add_success()->mutable_request_txn();
  add_absent(missing, layout_.directory(above.back()));
  for (const std::string& ancestor : above) {
    const std::string key = layout_.directory(ancestor);
    if (&ancestor == &above.back()) {
      add_directory(*missing.add_success(), key);
      continue;
    }
    TxnRequest& one = *missing.add_success()->mutable_request_txn();
    add_absent(one, key);
    add_directory(*one.add_success(), key);
  }
}

void Write::add_condition(TxnRequest& message) const {
  const std::string key = layout_.file(request_.path);
  if (!request_.previous_value.empty()) {
    Compare& compare = *message.add_compare();
    compare.set_key(key);
    compare.set_target(Compare::VALUE);
    compare.set_value(request_.previous_value);
  }
  if (request_.previous_index > 0) {
    add_modified(message, key, Compare::EQUAL, static_cast<int64_t>(request_.previous_index));
  }
}

std::optional<Response> Write::unmet(const Present& present) const {
  std::string cause;
  const auto differ = [&cause](const std::string& asked, const std::string& found) {
    if (!cause.empty()) cause += ' ';
    cause += "[" + asked + " != " + found + "]";
  };
  const std::string& value = present.file->value();
  const uint64_t index = static_cast<uint64_t>(present.file->mod_revision());
  if (!request_.previous_value.empty() && request_.previous_value != value) {
    differ(request_.previous_value, value);
  }
  if (request_.previous_index > 0 && request_.previous_index != index) {
    differ(std::to_string(request_.previous_index), std::to_string(index));
  }
  if (cause.empty()) return std::nullopt;
  return error_response({ErrorCode::kCompareFailed, cause}, present.revision);
}

Step Write::with_lease(const std::string& path, const std::function<Step()>& then) {
  constexpr uint64_t kMaxTtlSeconds = uint64_t{1} << 40;
  if (!request_.ttl_s || *request_.ttl_s > kMaxTtlSeconds) return then();
  // A clock that has not been set must not make the node permanent.
  const int64_t ends_ms =
      std::max(now_ms_, kEpochMs + 1) + static_cast<int64_t>(*request_.ttl_s) * 1000;
  return grant(path, ends_ms, then);
}

Step Write::grant(const std::string& path, int64_t ends_ms, const std::function<Step()>& then) {
  const std::optional<int64_t> id = lease_for(path, ends_ms);
  if (!id) return then();
  LeaseGrantRequest message;
  message.set_id(*id);
  message.set_ttl(static_cast<int64_t>(*request_.ttl_s) + kGraceSeconds);
  return call(
      client::kLeaseGrant, message,
      [this, then](const LeaseGrantResponse& granted) -> Step {
        lease_ = granted.id();
        return then();
      },
      [=, this](const Status& status) -> std::optional<Step> {
        // Two writes to one node with the same end: one of them lives a little longer.
        if (status.message().find("lease already exists") == std::string::npos) {
          return std::nullopt;
        }
        ++now_ms_;  // or the response would round the ttl up by a second
        return again([=, this] { return grant(path, ends_ms + 1, then); });
      });
}

Response Write::succeed(std::string_view action, const TxnResponse& done, const Node& node,
                        const std::optional<Previous>& previous) {
  if (previous && previous->lease != lease_ && end_of(node.path, previous->lease)) {
    leave_lease(previous->lease);
  }
  Response response;
  response.status = action == "create" || (action == "set" && !previous) ? 201 : 200;
  response.index = done.header().revision();
  response.raft_term = done.header().raft_term();
  if (request_.no_value_on_success) {
    response.body = "{\"action\":\"" + std::string(action) + "\"}\n";
  } else {
    response.body = action_json(action, node, previous ? &previous->node : nullptr, now_ms_) + "\n";
  }
  return response;
}

Step Write::again(const std::function<Step()>& then) {
  if (++attempts_ < kMaxAttempts) return then();
  return error_response(
      {ErrorCode::kRaftInternal, "too many concurrent writes to " + request_.path}, 0);
}

}  // namespace gatehouse::v2keys
