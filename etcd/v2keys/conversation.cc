#include "etcd/v2keys/conversation.h"

#include <algorithm>

#include "etcd/access/credentials.h"
#include "etcd/client/methods.h"

namespace gatehouse::v2keys {

using etcdserverpb::Compare;
using etcdserverpb::RangeRequest;
using etcdserverpb::RangeResponse;
using etcdserverpb::TxnRequest;
using etcdserverpb::TxnResponse;

Error error_of(const Status& status) {
  const std::string& message = status.message();
  const auto says = [&](std::string_view words) {
    return message.find(words) != std::string::npos;
  };
  switch (status.code()) {
    case StatusCode::kUnauthenticated:
    case StatusCode::kPermissionDenied:
      return {ErrorCode::kUnauthorized, "Insufficient credentials"};
    case StatusCode::kDeadlineExceeded:
      return {ErrorCode::kRaftInternal, "etcdserver: request timed out"};
    default:
      break;
  }
  if (etcd::is_token_error(message) || says("authentication failed") ||
      says("user name not found")) {
    return {ErrorCode::kUnauthorized, "Insufficient credentials"};
  }
  if (says("request is too large") || says("message larger than max")) {
    return {ErrorCode::kInvalidForm, "http: POST too large"};
  }
  return {ErrorCode::kRaftInternal, message};
}

Step Conversation::resume(const Status& status, std::string_view message) {
  Step step = std::exchange(then_, nullptr)(status, message);
  if (Response* response = std::get_if<Response>(&step)) {
    if (lease_ != 0 && response->status >= 400 && response->status < 500) leave_lease(lease_);
    response->cluster_id = cluster_id_;
    response->idle_leases = std::move(idle_leases_);
  }
  return step;
}

Step Conversation::fail_now(ErrorCode code, std::string cause) {
  RangeRequest range;
  range.set_key(layout_.record());
  range.set_count_only(true);
  return call(client::kRange, range,
              [error = Error{code, std::move(cause)}](const RangeResponse& answer) -> Step {
                return error_response(error, answer.header().revision());
              });
}

Step Conversation::explain_from(std::vector<std::string> ancestors, size_t first, int64_t revision,
                                bool only_files, const std::function<Step()>& none) {
  if (first >= ancestors.size()) return none();
  const size_t end = std::min(ancestors.size(), first + kAncestorsAtOnce);
  TxnRequest reads;
  for (size_t i = first; i < end; ++i) {
    RangeRequest& file = add_range(*reads.add_success(), layout_.file(ancestors[i]));
    file.set_keys_only(true);
    file.set_revision(revision);
    RangeRequest& directory = add_range(*reads.add_success(), layout_.directory(ancestors[i]),
                                        layout_.behind(ancestors[i]), /*limit=*/1);
    directory.set_keys_only(true);
    directory.set_revision(revision);
  }
  return txn(reads, [=, this](const TxnResponse& found) -> Step {
    for (size_t i = first; i < end; ++i) {
      const int at = static_cast<int>(2 * (i - first));
      if (found.responses_size() < at + 2) break;
      if (found.responses(at + 1).response_range().kvs_size() > 0) continue;
      if (found.responses(at).response_range().kvs_size() > 0) {
        return error_response({ErrorCode::kNotADirectory, ancestors[i]}, revision);
      }
      if (!only_files) return error_response({ErrorCode::kKeyNotFound, ancestors[i]}, revision);
    }
    return explain_from(ancestors, end, revision, only_files, none);
  });
}

Compare& add_compare(TxnRequest& txn, std::string key, Compare::CompareResult result,
                     int64_t version) {
  Compare& compare = *txn.add_compare();
  compare.set_key(std::move(key));
  compare.set_target(Compare::VERSION);
  compare.set_result(result);
  compare.set_version(version);
  return compare;
}

Compare& add_modified(TxnRequest& txn, std::string key, Compare::CompareResult result,
                      int64_t revision) {
  Compare& compare = *txn.add_compare();
  compare.set_key(std::move(key));
  compare.set_target(Compare::MOD);
  compare.set_result(result);
  compare.set_mod_revision(revision);
  return compare;
}

void add_exists(TxnRequest& txn, std::string key) {
  add_compare(txn, std::move(key), Compare::GREATER, 0);
}

void add_absent(TxnRequest& txn, std::string key) {
  add_compare(txn, std::move(key), Compare::EQUAL, 0);
}

void add_empty_range(TxnRequest& txn, std::string key, std::string end) {
  add_compare(txn, std::move(key), Compare::EQUAL, 0).set_range_end(std::move(end));
}

RangeRequest& add_range(etcdserverpb::RequestOp& op, std::string key, std::string end,
                        int64_t limit) {
  RangeRequest& range = *op.mutable_request_range();
  range.set_key(std::move(key));
  range.set_range_end(std::move(end));
  range.set_limit(limit);
  return range;
}

}  // namespace gatehouse::v2keys
