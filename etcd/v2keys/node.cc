#include "etcd/v2keys/node.h"

#include "common/codec/json_writer.h"
#include "common/codec/rfc3339.h"
#include "etcd/v2keys/lifetime.h"

namespace gatehouse::v2keys {

namespace {

// RFC 3339 in UTC, without the zeros that end a fraction.
std::string expiration_text(int64_t ms) {
  std::string text = codec::format_rfc3339(std::chrono::milliseconds(ms));
  text.erase(text.find_last_not_of("0Z") + 1);
  if (text.ends_with('.')) text.pop_back();
  return text + 'Z';
}

void write_node(codec::JsonWriter& json, const Node& node, int64_t now_ms) {
  const bool root = node.path == "/";
  json.begin_object();
  if (!root) json.field("key", node.path);
  if (node.value) json.field("value", *node.value);
  if (node.directory) json.field("dir", true);
  if (node.ends_ms) {
    json.field("expiration", expiration_text(*node.ends_ms));
    if (const int64_t left_ms = *node.ends_ms - now_ms; left_ms > 0) {
      json.field("ttl", (left_ms + 999) / 1000);
    }
  }
  if (!node.nodes.empty()) {
    json.key("nodes").begin_array();
    for (const Node& child : node.nodes) write_node(json, child, now_ms);
    json.end_array();
  }
  if (!root) json.field("modifiedIndex", node.modified).field("createdIndex", node.created);
  json.end_object();
}

}  // namespace

Node file_node(std::string_view path, const mvccpb::KeyValue& kv) {
  Node node;
  node.path = path;
  node.value = kv.value();
  node.ends_ms = end_of(path, kv.lease());
  node.modified = kv.mod_revision();
  node.created = kv.create_revision();
  return node;
}

Node directory_node(std::string_view path, const Layout& layout, const mvccpb::KeyValue& first) {
  Node node;
  node.path = path;
  node.directory = true;
  if (first.key() == layout.directory(path)) node.ends_ms = end_of(path, first.lease());
  // A directory's modifiedIndex never moves.
  node.modified = node.created = first.create_revision();
  return node;
}

std::string action_json(std::string_view action, const Node& node, const Node* previous,
                        int64_t now_ms) {
  codec::JsonWriter json;
  json.begin_object().field("action", action);
  write_node(json.key("node"), node, now_ms);
  if (previous != nullptr) write_node(json.key("prevNode"), *previous, now_ms);
  return json.end_object().take();
}

}  // namespace gatehouse::v2keys
