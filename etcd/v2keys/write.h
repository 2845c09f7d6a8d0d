// Write: what puts and deletions have in common. A write is one transaction that compares what must
// hold and then does all of it, the record included: so each is one revision, and that is its
// index. Where a compare fails, the transaction reads what is there instead, which decides between
// an error and another try.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "etcd/v2keys/conversation.h"
#include "etcd/v2keys/node.h"

namespace gatehouse::v2keys {

class Write : public Conversation {
 public:
  using Conversation::Conversation;

 protected:
  // What is at a path when a write could not be done.
  struct Present {
    int64_t revision = 0;
    std::optional<mvccpb::KeyValue> file;
    // The first keys of the directory, no more than two; empty where there is none.
    std::vector<mvccpb::KeyValue> below;
  };
  using OnDone = std::function<Step(const etcdserverpb::TxnResponse& done)>;
  using OnPresent = std::function<Step(const Present& present)>;

  // The record is added as the last operation. `otherwise` gets what is at `looked_at`.
  Call commit(etcdserverpb::TxnRequest txn, std::string_view action, std::string_view path,
              std::string_view looked_at, OnDone done, OnPresent otherwise);

  // That no file stands above the path, and the directories there that are missing.
  void add_ancestors(etcdserverpb::TxnRequest& txn, std::string_view path) const;
  // What prevValue and prevIndex ask of the file.
  void add_condition(etcdserverpb::TxnRequest& txn) const;
  bool has_condition() const {
    return !request_.previous_value.empty() || request_.previous_index > 0;
  }
  // The error, where the condition does not hold.
  std::optional<Response> unmet(const Present& present) const;

  // Grants a lease that ends with the request's ttl for the node at `path`, then goes on; at once
  // where there is no ttl.
  Step with_lease(const std::string& path, const std::function<Step()>& then);

  // `previous` and its lease: what the write replaced or deleted, if anything.
  struct Previous {
    Node node;
    int64_t lease = 0;
  };
  Response succeed(std::string_view action, const etcdserverpb::TxnResponse& done, const Node& node,
                   const std::optional<Previous>& previous);

  // Something changed between two looks: `then`, unless that went on for too long.
  Step again(const std::function<Step()>& then);

 private:
  static constexpr int kMaxAttempts = 64;

  Step grant(const std::string& path, int64_t ends_ms, const std::function<Step()>& then);

  int attempts_ = 0;
};

}  // namespace gatehouse::v2keys
