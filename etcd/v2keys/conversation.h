// Conversation: what the operations have in common. Each call comes with what to do with its
// answer; a call that fails ends the operation with v2's error, unless something else is said.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "common/rpc/typed.h"
#include "etcd/client/methods.h"
#include "etcd/v2keys/operation.h"
#include "proto/rpc.pb.h"

namespace gatehouse::v2keys {

// The error of v2 for a call that failed for no reason of the operation's own.
Error error_of(const Status& status);

class Conversation : public Operation {
 public:
  Conversation(const Layout& layout, Request request, int64_t now_ms)
      : layout_(layout), request_(std::move(request)), now_ms_(now_ms) {}

  Step resume(const Status& status, std::string_view message) final;

 protected:
  // `then` gets the parsed answer. `otherwise` may know better than to give up; nothing: it does
  // not.
  using Otherwise = std::function<std::optional<Step>(const Status& status)>;
  template <typename Answer, typename Message, typename Then>
  Call call(client::Method<Message, Answer> method, const Message& message, Then then,
            Otherwise otherwise = {}) {
    then_ = [this, then = std::move(then), otherwise = std::move(otherwise)](
                const Status& status, std::string_view bytes) -> Step {
      Answer answer;
      const Status parsed = status.ok() ? rpc::parse_message(bytes, answer) : status;
      if (parsed.ok()) {
        cluster_id_ = answer.header().cluster_id();
        return then(std::as_const(answer));
      }
      if (otherwise) {
        if (std::optional<Step> step = otherwise(parsed)) return *std::move(step);
      }
      return error_response(error_of(parsed), 0);
    };
    return {method.path, rpc::serialize_message(message)};
  }

  template <typename Then>
  Call txn(const etcdserverpb::TxnRequest& message, Then then, Otherwise otherwise = {}) {
    return call(client::kTxn, message, std::move(then), std::move(otherwise));
  }

  // An error of the store's as it is now: asks for the revision first.
  Step fail_now(ErrorCode code, std::string cause);

  // Why nothing is at the path, as the store was at that revision: the first on the way down that
  // is a file, or that is missing; with `only_files` what is missing is no reason. `none`: where
  // all directories above are there.
  Step explain(std::string_view path, int64_t revision, bool only_files,
               const std::function<Step()>& none) {
    return explain_from(ancestors_of(path), 0, revision, only_files, none);
  }

  // Nothing hangs on the lease any more, once this operation is answered.
  void leave_lease(int64_t lease) { idle_leases_.push_back(lease); }
  // Granted for what is yet to be written; 0: none. It is left when the write is refused, but not
  // when nobody knows whether it was done.
  int64_t lease_ = 0;

  const Layout& layout_;
  const Request request_;
  int64_t now_ms_;

 private:
  // Ancestors that one transaction looks at: with two reads each, of 128 that etcd allows.
  static constexpr size_t kAncestorsAtOnce = 60;

  Step explain_from(std::vector<std::string> ancestors, size_t first, int64_t revision,
                    bool only_files, const std::function<Step()>& none);

  std::vector<int64_t> idle_leases_;
  uint64_t cluster_id_ = 0;
  std::function<Step(const Status&, std::string_view)> then_;
};

// ---- parts of transactions

// The version of a key: 0 is none.
etcdserverpb::Compare& add_compare(etcdserverpb::TxnRequest& txn, std::string key,
                                   etcdserverpb::Compare::CompareResult result, int64_t version);
etcdserverpb::Compare& add_modified(etcdserverpb::TxnRequest& txn, std::string key,
                                    etcdserverpb::Compare::CompareResult result, int64_t revision);
void add_exists(etcdserverpb::TxnRequest& txn, std::string key);
void add_absent(etcdserverpb::TxnRequest& txn, std::string key);
void add_empty_range(etcdserverpb::TxnRequest& txn, std::string key, std::string end);

etcdserverpb::RangeRequest& add_range(etcdserverpb::RequestOp& op, std::string key,
                                      std::string end = {}, int64_t limit = 0);

}  // namespace gatehouse::v2keys
