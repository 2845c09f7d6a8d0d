#include "etcd/v2keys/put.h"

#include <utility>

#include "etcd/client/methods.h"
#include "etcd/v2keys/lifetime.h"

namespace gatehouse::v2keys {

using etcdserverpb::Compare;
using etcdserverpb::PutRequest;
using etcdserverpb::RangeRequest;
using etcdserverpb::RangeResponse;
using etcdserverpb::TxnRequest;
using etcdserverpb::TxnResponse;

namespace {

// The node that a transaction has put.
Node made(std::string_view path, const TxnResponse& done, int64_t lease) {
  Node node;
  node.path = path;
  node.ends_ms = end_of(path, lease);
  node.modified = node.created = done.header().revision();
  return node;
}

}  // namespace

Put::Action Put::action() const {
  if (request_.previous_exists) {
    if (!*request_.previous_exists) return Action::kCreate;
    return has_condition() ? Action::kCompareAndSwap : Action::kUpdate;
  }
  return has_condition() ? Action::kCompareAndSwap : Action::kSet;
}

std::string_view Put::action_name() const {
  switch (action()) {
    case Action::kSet:
      return "set";
    case Action::kCreate:
      return "create";
    case Action::kUpdate:
      return "update";
    case Action::kCompareAndSwap:
      break;
  }
  return "compareAndSwap";
}

bool Put::makes_it() const {
  return action() == Action::kCreate || (action() == Action::kSet && !request_.refresh);
}

std::string_view Put::recorded_action() const {
  return request_.refresh && !makes_it() ? "refresh" : action_name();
}

Step Put::begin() {
  if (request_.path == "/") return fail_now(ErrorCode::kRootIsReadOnly, "/");
  return with_lease(request_.path, [this] { return put(); });
}

Step Put::put() { return request_.directory && makes_it() ? put_directory() : put_file(); }

Step Put::put_file() {
  const std::string key = layout_.file(request_.path);
  const bool keeps_value = request_.refresh && !makes_it();
  TxnRequest txn;
  add_empty_range(txn, layout_.directory(request_.path), layout_.behind(request_.path));
  if (makes_it()) {
    add_ancestors(txn, request_.path);
    if (action() == Action::kCreate) add_absent(txn, key);
  } else {
    add_exists(txn, key);
    add_condition(txn);
  }
  const int at = txn.success_size();
  PutRequest& put = *txn.add_success()->mutable_request_put();
  put.set_key(key);
  put.set_lease(lease_);
  put.set_prev_kv(true);
  put.set_ignore_value(keeps_value);
  if (!keeps_value) put.set_value(request_.value);

  return commit(
      std::move(txn), recorded_action(), request_.path, request_.path,
      [=, this](const TxnResponse& done) -> Step {
        Node node = made(request_.path, done, lease_);
        const auto& answer = done.responses(at).response_put();
        std::optional<Previous> previous;
        if (answer.has_prev_kv()) {
          previous = {file_node(request_.path, answer.prev_kv()), answer.prev_kv().lease()};
          node.created = previous->node.created;
        }
        node.value = keeps_value && previous ? previous->node.value : request_.value;
        return succeed(action_name(), done, node, previous);
      },
      [this](const Present& present) { return on_present(present); });
}

Step Put::put_directory() {
  const std::string file = layout_.file(request_.path);
  TxnRequest txn;
  add_empty_range(txn, layout_.directory(request_.path), layout_.behind(request_.path));
  add_ancestors(txn, request_.path);
  if (action() == Action::kCreate) add_absent(txn, file);
  const int at = txn.success_size();
  auto& replaced = *txn.add_success()->mutable_request_delete_range();
  replaced.set_key(file);
  replaced.set_prev_kv(true);
  PutRequest& put = *txn.add_success()->mutable_request_put();
  put.set_key(layout_.directory(request_.path));
  put.set_lease(lease_);

  return commit(
      std::move(txn), action_name(), request_.path, request_.path,
      [=, this](const TxnResponse& done) -> Step {
        Node node = made(request_.path, done, lease_);
        node.directory = true;
        std::optional<Previous> previous;
        const auto& deleted = done.responses(at).response_delete_range().prev_kvs();
        if (!deleted.empty()) {
          previous = {file_node(request_.path, deleted[0]), deleted[0].lease()};
        }
        return succeed(action_name(), done, node, previous);
      },
      [this](const Present& present) { return on_present(present); });
}

Step Put::put_directory_end(const mvccpb::KeyValue& first) {
  const std::string key = layout_.directory(request_.path);
  TxnRequest txn;
  add_exists(txn, first.key());
  const int at = txn.success_size();
  PutRequest& put = *txn.add_success()->mutable_request_put();
  put.set_key(key);
  put.set_lease(lease_);
  put.set_prev_kv(true);
  // NOLINTNEXTLINE(clang-analyzer-cplusplus.NewDeleteLeaks): std::function frees it
  return commit(
      std::move(txn), recorded_action(), request_.path, request_.path,
      [=, this](const TxnResponse& done) -> Step {
        const auto& answer = done.responses(at).response_put();
        const mvccpb::KeyValue& before = answer.has_prev_kv() ? answer.prev_kv() : first;
        const Previous previous{directory_node(request_.path, layout_, before), before.lease()};
        Node node = made(request_.path, done, lease_);
        node.directory = true;
        node.created = previous.node.created;
        return succeed(action_name(), done, node, previous);
      },
      [this](const Present& present) { return on_present(present); });
}

Step Put::on_present(const Present& present) {
  const auto anew = [this] { return again([this] { return put(); }); };
  if (!present.below.empty()) return on_directory(present);
  if (present.file) {
    if (action() == Action::kCreate) {
      return error_response({ErrorCode::kKeyExists, request_.path}, present.revision);
    }
    if (!makes_it()) {
      if (std::optional<Response> error = unmet(present)) return *std::move(error);
      return anew();
    }
  }
  return explain(request_.path, present.revision, /*only_files=*/makes_it(), [=, this]() -> Step {
    if (makes_it()) return anew();
    return error_response({ErrorCode::kKeyNotFound, request_.path}, present.revision);
  });
}

Step Put::on_directory(const Present& present) {
  if (action() == Action::kUpdate && request_.value.empty()) {
    return again([=, this] { return put_directory_end(present.below.front()); });
  }
  const ErrorCode code = action() == Action::kCreate ? ErrorCode::kKeyExists : ErrorCode::kNotAFile;
  return error_response({code, request_.path}, present.revision);
}

Step PutInOrder::begin() {
  RangeRequest range;
  range.set_key(layout_.record());
  range.set_count_only(true);
  return call(client::kRange, range,
              [this](const RangeResponse& found) { return put_after(found.header().revision()); });
}

Step PutInOrder::put_after(int64_t revision) {
  const int64_t index = revision + 1;
  const std::string digits = std::to_string(index);
  const std::string child = child_of(request_.path, std::string(20 - digits.size(), '0') + digits);
  if (lease_ != 0) leave_lease(std::exchange(lease_, 0));
  return with_lease(child, [=, this] { return put(child, index); });
}

Step PutInOrder::put(const std::string& child, int64_t index) {
  const std::string file = layout_.file(child);
  TxnRequest txn;
  add_ancestors(txn, child);
  if (tried_ < kStrictAttempts) {
    add_modified(txn, layout_.record(), Compare::LESS, index);
    add_absent(txn, file);
    add_empty_range(txn, layout_.directory(child), layout_.behind(child));
  } else {
    // Names in order have 20 digits, of which an index never needs the first.
    add_empty_range(txn, file, layout_.directory(request_.path) + "1");
  }
  PutRequest& put = *txn.add_success()->mutable_request_put();
  put.set_key(request_.directory ? layout_.directory(child) : file);
  put.set_lease(lease_);
  if (!request_.directory) put.set_value(request_.value);

  // NOLINTNEXTLINE(clang-analyzer-cplusplus.NewDeleteLeaks): std::function frees it
  return commit(
      std::move(txn), "create", child, request_.path,
      [=, this](const TxnResponse& done) -> Step {
        Node node = made(child, done, lease_);
        node.directory = request_.directory;
        if (!request_.directory) node.value = request_.value;
        return succeed("create", done, node, std::nullopt);
      },
      [this](const Present& present) -> Step {
        const auto anew = [this, revision = present.revision] {
          ++tried_;
          return again([=, this] { return put_after(revision); });
        };
        if (!present.below.empty()) return anew();
        if (present.file) {
          return error_response({ErrorCode::kNotADirectory, request_.path}, present.revision);
        }
        return explain(request_.path, present.revision, /*only_files=*/true, anew);
      });
}

}  // namespace gatehouse::v2keys
