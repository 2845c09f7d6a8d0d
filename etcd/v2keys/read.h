// Gets: of a file, a directory with or without all below it, and the start of a wait.
#pragma once

#include <optional>
#include <string>

#include "etcd/v2keys/conversation.h"
#include "etcd/v2keys/listing.h"

namespace gatehouse::v2keys {

// One transaction reads the file, or the first keys of the directory; further keys come at the same
// revision.
class Read final : public Conversation {
 public:
  using Conversation::Conversation;
  Step begin() override;
  size_t held_bytes() const override { return held_bytes_; }

 private:
  static constexpr int64_t kKeysAtOnce = 1000;
  static constexpr int64_t kKeysAtOnceDirectlyBelow = 100;

  bool serializable() const { return !request_.quorum && request_.one_member && !needs_leader_; }
  int64_t page() const { return request_.recursive ? kKeysAtOnce : kKeysAtOnceDirectlyBelow; }
  Step on_found(const etcdserverpb::TxnResponse& found);
  Step add(const etcdserverpb::RangeResponse& found);
  Step read_on(const std::string& key);
  Response answer(const Node& node) const;

  int64_t revision_ = 0;
  uint64_t term_ = 0;
  bool needs_leader_ = false;  // a member that has not seen the revision yet was asked
  std::optional<Listing> listing_;
  size_t held_bytes_ = 0;
};

// Whether the history still reaches back to waitIndex, and where the store is. The events are not
// its affair.
class Wait final : public Conversation {
 public:
  using Conversation::Conversation;
  Step begin() override;

 private:
  Step look(int64_t revision);

  int64_t from_ = 0;
  bool late_ = false;
};

}  // namespace gatehouse::v2keys
