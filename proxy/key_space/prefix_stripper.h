// PrefixStripper: removes the namespace from the keys of a large response as its parts pass.
//
// gRPC announces a message's length first, when the number of keys is not known yet. Each pair
// therefore keeps its length: the prefix is replaced by fields that set create_revision to 0. The
// real create_revision follows, and in protobuf the last value wins, so clients decode the same
// message as if it had been rewritten whole.
//
//   key="/ns/a" create_revision=7 ...   ->   key="a" create_revision=0 create_revision=7 ...
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "etcd/transcode/wire_walker.h"
#include "proxy/key_space/key_space.h"

namespace gatehouse::key_space {

class PrefixStripper final : private transcode::WireWalker::Visitor {
 public:
  // `keys` outlives it. `size` is the length of the message.
  PrefixStripper(const KeySpace& keys, const google::protobuf::Descriptor& type, size_t size);

  // Appends to `out`; an incomplete key is held back. False if the message is malformed.
  bool feed(std::string_view part, std::string& out);
  // Bytes still to be appended.
  size_t remaining() const { return remaining_; }

 private:
  using Walker = transcode::WireWalker;

  void on_number(Walker::Field field, std::string_view encoded, uint64_t value) override;
  Walker::Content on_length(Walker::Field field, std::string_view encoded, size_t length) override;
  void on_bytes(std::string_view bytes, bool last) override;

  const KeySpace& keys_;
  const google::protobuf::FieldDescriptor* const key_field_;
  Walker walker_;
  size_t remaining_;
  std::string* out_ = nullptr;  // during feed()
  size_t key_field_bytes_ = 0;  // 0: the current field is not a key
  std::string key_;
};

}  // namespace gatehouse::key_space
