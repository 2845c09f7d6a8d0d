// Node: a file or directory as v2 shows it, and what answers and events are made of.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "etcd/v2keys/layout.h"
#include "proto/kv.pb.h"

namespace gatehouse::v2keys {

struct Node {
  std::string path;
  bool directory = false;
  std::optional<std::string> value;  // of a file that is there
  std::optional<int64_t> ends_ms;    // since 1970
  int64_t modified = 0;
  int64_t created = 0;
  std::vector<Node> nodes;  // of a directory whose listing was asked for
};

// What a key of v3 holds. The path is that of its place.
Node file_node(std::string_view path, const mvccpb::KeyValue& kv);
// `first` is the first key of its range: its own, or where it has none that of something below.
Node directory_node(std::string_view path, const Layout& layout, const mvccpb::KeyValue& first);

// {"action":…,"node":…,"prevNode":…}, as etcd orders and leaves out its members.
std::string action_json(std::string_view action, const Node& node, const Node* previous,
                        int64_t now_ms);

}  // namespace gatehouse::v2keys
