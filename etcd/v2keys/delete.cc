#include "etcd/v2keys/delete.h"

#include <optional>
#include <string>
#include <utility>

namespace gatehouse::v2keys {

using etcdserverpb::Compare;
using etcdserverpb::DeleteRangeRequest;
using etcdserverpb::TxnRequest;
using etcdserverpb::TxnResponse;

namespace {

// What is left to say of a node that a transaction has deleted.
Node gone(const Node& before, const TxnResponse& done) {
  Node node;
  node.path = before.path;
  node.directory = before.directory;
  node.modified = done.header().revision();
  node.created = before.created;
  return node;
}

}  // namespace

Step Delete::begin() {
  if (request_.path != "/") return delete_file();
  return has_condition() ? fail_now(ErrorCode::kNotAFile, "")
                         : fail_now(ErrorCode::kRootIsReadOnly, "/");
}

Step Delete::delete_file() {
  const std::string key = layout_.file(request_.path);
  TxnRequest txn;
  add_exists(txn, key);
  add_condition(txn);
  add_empty_range(txn, layout_.directory(request_.path), layout_.behind(request_.path));
  DeleteRangeRequest& range = *txn.add_success()->mutable_request_delete_range();
  range.set_key(key);
  range.set_prev_kv(true);
  return commit(
      std::move(txn), action_name(), request_.path, request_.path,
      [this](const TxnResponse& done) -> Step {
        const mvccpb::KeyValue& before = done.responses(0).response_delete_range().prev_kvs(0);
        const Previous previous{file_node(request_.path, before), before.lease()};
        return succeed(action_name(), done, gone(previous.node, done), previous);
      },
      [this](const Present& present) { return on_present(present); });
}

Step Delete::delete_directory(const mvccpb::KeyValue& first) {
  const std::string key = layout_.directory(request_.path);
  TxnRequest txn;
  // What is answered of the directory is still so.
  add_modified(txn, first.key(), Compare::EQUAL, first.mod_revision());
  if (!request_.recursive) add_empty_range(txn, key + '\0', layout_.behind(request_.path));
  DeleteRangeRequest& range = *txn.add_success()->mutable_request_delete_range();
  range.set_key(key);
  range.set_range_end(layout_.behind(request_.path));
  // NOLINTNEXTLINE(clang-analyzer-cplusplus.NewDeleteLeaks): std::function frees it
  return commit(
      std::move(txn), action_name(), request_.path, request_.path,
      [=, this](const TxnResponse& done) -> Step {
        const Previous previous{directory_node(request_.path, layout_, first), first.lease()};
        return succeed(action_name(), done, gone(previous.node, done), previous);
      },
      [this](const Present& present) { return on_present(present); });
}

Step Delete::on_present(const Present& present) {
  if (!present.below.empty()) return on_directory(present);
  if (present.file) {
    if (std::optional<Response> error = unmet(present)) return *std::move(error);
    return again([this] { return delete_file(); });
  }
  return explain(request_.path, present.revision, /*only_files=*/false, [=, this]() -> Step {
    return error_response({ErrorCode::kKeyNotFound, request_.path}, present.revision);
  });
}

Step Delete::on_directory(const Present& present) {
  const auto refuse = [&](ErrorCode code) -> Step {
    return error_response({code, request_.path}, present.revision);
  };
  if (has_condition()) return refuse(ErrorCode::kNotAFile);
  if (!request_.recursive) {
    if (!request_.directory) return refuse(ErrorCode::kNotAFile);
    const bool empty =
        present.below.size() == 1 && present.below[0].key() == layout_.directory(request_.path);
    if (!empty) return refuse(ErrorCode::kDirectoryNotEmpty);
  }
  return again([=, this] { return delete_directory(present.below.front()); });
}

}  // namespace gatehouse::v2keys
