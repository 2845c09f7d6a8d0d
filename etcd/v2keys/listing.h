// Listing: the node of a directory, put together from the keys of its range as they come.
#pragma once

#include <map>
#include <string>
#include <string_view>

#include "etcd/v2keys/node.h"

namespace gatehouse::v2keys {

// Keys are given in their order. Siblings are sorted by their names, which is not v3's order:
// "a.b" comes before "a/" there.
class Listing {
 public:
  // Not recursive: only what is directly below the directory.
  Listing(const Layout& layout, std::string_view path, bool recursive);

  void add(const mvccpb::KeyValue& kv);

  // Where to read on, the last key being this one: what the listing does not show is left out, so a
  // deep tree costs nothing.
  std::string next_key(std::string_view last) const;

  Node take();

 private:
  struct Branch {
    Node node;
    std::map<std::string, Branch, std::less<>> children;
  };

  Branch& child(Branch& parent, std::string_view name, bool directory, const mvccpb::KeyValue& kv);
  static void collect(Branch& branch);

  const Layout& layout_;
  const bool recursive_;
  Branch root_;
};

}  // namespace gatehouse::v2keys
