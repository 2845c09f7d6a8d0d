#include "etcd/v2keys/node.h"

#include <ctime>

#include "common/codec/json_string.h"
#include "etcd/v2keys/lifetime.h"

namespace gatehouse::v2keys {

namespace {

// RFC 3339 in UTC, without the zeros that end a fraction.
void append_time(std::string& out, int64_t ms) {
  const std::time_t seconds = static_cast<std::time_t>(ms / 1000);
  std::tm parts{};
  gmtime_r(&seconds, &parts);
  char text[32];
  out.append(text, std::strftime(text, sizeof text, "%Y-%m-%dT%H:%M:%S", &parts));
  if (const int64_t fraction = ms % 1000; fraction != 0) {
    std::string digits = std::to_string(1000 + fraction);
    digits.front() = '.';
    while (digits.back() == '0') digits.pop_back();
    out += digits;
  }
  out += 'Z';
}

void append_node(std::string& out, const Node& node, int64_t now_ms) {
  const auto member = [&out](std::string_view name) {
    if (out.back() != '{') out += ',';
    out.append("\"").append(name).append("\":");
  };
  const bool root = node.path == "/";
  out += '{';
  if (!root) {
    member("key");
    codec::append_json_string(out, node.path);
  }
  if (node.value) {
    member("value");
    codec::append_json_string(out, *node.value);
  }
  if (node.directory) {
    member("dir");
    out += "true";
  }
  if (node.ends_ms) {
    member("expiration");
    out += '"';
    append_time(out, *node.ends_ms);
    out += '"';
    if (const int64_t left_ms = *node.ends_ms - now_ms; left_ms > 0) {
      member("ttl");
      out += std::to_string((left_ms + 999) / 1000);
    }
  }
  if (!node.nodes.empty()) {
    member("nodes");
    char separator = '[';
    for (const Node& child : node.nodes) {
      out += separator;
      append_node(out, child, now_ms);
      separator = ',';
    }
    out += ']';
  }
  if (!root) {
    member("modifiedIndex");
    out += std::to_string(node.modified);
    member("createdIndex");
    out += std::to_string(node.created);
  }
  out += '}';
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
  std::string out = "{\"action\":\"";
  out.append(action).append("\",\"node\":");
  append_node(out, node, now_ms);
  if (previous != nullptr) {
    out += ",\"prevNode\":";
    append_node(out, *previous, now_ms);
  }
  out += '}';
  return out;
}

}  // namespace gatehouse::v2keys
