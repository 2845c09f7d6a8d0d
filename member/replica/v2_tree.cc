#include "member/replica/v2_tree.h"

#include <algorithm>
#include <charconv>
#include <optional>
#include <utility>
#include <vector>

#include "common/codec/json_cursor.h"
#include "common/codec/json_writer.h"
#include "common/codec/proto_fields.h"
#include "common/codec/rfc3339.h"
#include "member/snap/snap.h"
#include "member/wal/log.h"

namespace gatehouse::replica {
namespace {

using codec::JsonCursor;
using codec::JsonString;

// Calls `with` for each name of a path.
template <typename With>
bool each_name(std::string_view path, const With& with) {
  while (!path.empty()) {
    path.remove_prefix(path.front() == '/' ? 1 : 0);
    const size_t length = std::min(path.find('/'), path.size());
    if (length > 0 && !with(path.substr(0, length), length == path.size())) return false;
    path.remove_prefix(length);
  }
  return true;
}

// Go's zero time, in the year 1, means "never".
int64_t unix_ns(std::string_view text) {
  return codec::parse_rfc3339(text).value_or(std::chrono::nanoseconds(0)).count();
}

void read_v2_index(JsonCursor& cursor, uint64_t& index) {
  std::string_view digits;
  if (cursor.read_number(digits)) {
    std::from_chars(digits.data(), digits.data() + digits.size(), index);
  }
}

// `depth` is the number of containers around it; check_depth() bounds the recursion.
bool read_node(JsonCursor& cursor, int depth, V2Tree::Node& node) {
  if (!cursor.check_depth(depth) || !cursor.take('{')) return false;
  JsonString name;
  JsonString text;
  std::string scratch;
  for (bool first = true; cursor.next_member(first, name);) {
    const std::string field(name.text(scratch));
    const int next = cursor.peek();
    if (field == "Value" && next == '"') {
      if (cursor.read_string(text)) node.value = text.text(scratch);
    } else if (field == "ExpireTime" && next == '"') {
      if (cursor.read_string(text)) node.ends_ns = unix_ns(text.text(scratch));
    } else if (field == "ModifiedIndex" && next >= '0' && next <= '9') {
      read_v2_index(cursor, node.modified);
    } else if (field == "Children" && next == '{') {
      node.directory = true;
      cursor.take('{');
      for (bool first_child = true; cursor.next_member(first_child, name);) {
        const std::string child(name.text(scratch));
        cursor.peek();
        if (!read_node(cursor, depth + 2, node.children[child])) return false;
      }
    } else {
      cursor.skip_value(depth + 1);
    }
    if (cursor.failed()) return false;
  }
  return !cursor.failed();
}

void write_node(codec::JsonWriter& json, const V2Tree::Node& node) {
  json.begin_object().field("Value", node.value);
  if (node.ends_ns != 0)
    json.field("ExpireTime", codec::format_rfc3339(std::chrono::nanoseconds(node.ends_ns)));
  if (node.directory) {
    json.key("Children").begin_object();
    for (const auto& [name, child] : node.children) write_node(json.key(name), child);
    json.end_object();
  }
  json.end_object();
}

V2Tree::Node empty_directory() {
  V2Tree::Node node;
  node.directory = true;
  return node;
}

}  // namespace

// etcdserverpb.Request of 3.4.
struct V2Tree::Request {
  std::string_view method;
  std::string_view path;
  std::string_view value;
  bool directory = false;
  std::string_view previous_value;
  uint64_t previous_index = 0;
  std::optional<bool> previous_exists;
  int64_t ends_ns = 0;
  bool recursive = false;
  int64_t time_ns = 0;
  bool refresh = false;

  bool has_condition() const { return previous_index > 0 || !previous_value.empty(); }
  bool met_by(const Node& file) const {
    return (previous_value.empty() || previous_value == file.value) &&
           (previous_index == 0 || previous_index == file.modified);
  }
};

bool V2Tree::parse(std::string_view data, Request& request) {
  codec::ProtoFields field(data);
  while (field.next()) {
    switch (field.number()) {
      case 2:
        request.method = field.is_bytes() ? field.bytes() : "";
        break;
      case 3:
        request.path = field.is_bytes() ? field.bytes() : "";
        break;
      case 4:
        request.value = field.is_bytes() ? field.bytes() : "";
        break;
      case 5:
        request.directory = field.uint64() != 0;
        break;
      case 6:
        request.previous_value = field.is_bytes() ? field.bytes() : "";
        break;
      case 7:
        request.previous_index = field.uint64();
        break;
      case 8:
        request.previous_exists = field.uint64() != 0;
        break;
      case 9:
        request.ends_ns = field.int64();
        break;
      case 12:
        request.recursive = field.uint64() != 0;
        break;
      case 15:
        request.time_ns = field.int64();
        break;
      case 17:
        request.refresh = field.uint64() != 0;
        break;
      default:
        break;
    }
  }
  // An entry of v3 has a message where this has the method's name.
  constexpr std::string_view kMethods[] = {"PUT", "POST", "DELETE", "SYNC"};
  return field.ok() && std::ranges::find(kMethods, request.method) != std::end(kMethods);
}

V2Tree::V2Tree() : root_(empty_directory()) {
  root_.children["0"] = empty_directory();
  root_.children["1"] = empty_directory();
}

Status V2Tree::load(std::string_view dump) {
  JsonCursor cursor(dump);
  V2Tree loaded;
  bool found = false;
  JsonString name;
  std::string scratch;
  cursor.peek();
  if (!cursor.take('{')) return cursor.status();
  for (bool first = true; cursor.next_member(first, name);) {
    const std::string field(name.text(scratch));
    const int next = cursor.peek();
    if (field == "Root") {
      found = true;
      loaded.root_ = Node();
      read_node(cursor, 1, loaded.root_);
    } else if (field == "CurrentIndex" && next >= '0' && next <= '9') {
      read_v2_index(cursor, loaded.index_);
    } else {
      cursor.skip_value(1);
    }
    if (cursor.failed()) break;
  }
  GATEHOUSE_RETURN_IF_ERROR(cursor.status());
  if (!found) return invalid_argument("no dump of a v2 store: it has no Root");
  loaded.root_.directory = true;
  for (const char* space : {"0", "1"}) loaded.root_.children[space].directory = true;
  *this = std::move(loaded);
  return {};
}

std::string V2Tree::dump_keys() const {
  codec::JsonWriter json;
  json.begin_object().key("Root").begin_object().key("Children").begin_object();
  write_node(json.key("1"), keys());
  return json.end_object().end_object().end_object().take();
}

void V2Tree::apply(const raft::Entry& entry) {
  if (entry.type == raft::EntryType::kConfChange) {
    // Membership is kept here, too: a member that goes is removed, and noted as removed.
    codec::ProtoFields field(entry.data.view());
    uint64_t type = 0;
    while (field.next()) {
      if (field.number() == 2) type = field.uint64();
    }
    constexpr uint64_t kRemoveNode = 1;
    index_ += type == kRemoveNode ? 2 : 1;
    return;
  }
  Request request;
  if (entry.type == raft::EntryType::kNormal && parse(entry.data.view(), request)) apply(request);
}

void V2Tree::apply(const Request& request) {
  if (request.method == "SYNC") return expire(request.time_ns);
  // The root, and the two directories that are always there.
  size_t names = 0;
  each_name(request.path, [&](std::string_view, bool) { return ++names > 0; });
  if (request.method == "POST") {
    const std::string digits = std::to_string(index_ + 1);
    const std::string name(20 - std::min<size_t>(digits.size(), 20), '0');
    return create(request, std::string(request.path) + "/" + name + digits, /*replace=*/false);
  }
  if (names < 2) return;
  if (request.method == "DELETE") return remove(request);
  put(request);
}

void V2Tree::put(const Request& request) {
  if (request.previous_exists) {
    if (*request.previous_exists) return update(request);
    return create(request, std::string(request.path), /*replace=*/false);
  }
  if (request.has_condition()) return update(request);
  create(request, std::string(request.path), /*replace=*/true);
}

void V2Tree::create(const Request& request, const std::string& path, bool replace) {
  Node* const there = find(path);
  if (there != nullptr && (!replace || there->directory)) return;
  if (request.refresh && there == nullptr) return;
  Node* const above = parent(path, /*make=*/true);
  if (above == nullptr) return;
  Node node;
  node.directory = request.directory;
  if (!node.directory) node.value = request.refresh ? there->value : request.value;
  node.ends_ns = request.ends_ns;
  node.modified = ++index_;
  above->children[path.substr(path.rfind('/') + 1)] = std::move(node);
}

void V2Tree::update(const Request& request) {
  Node* const node = find(request.path);
  if (node == nullptr) return;
  if (node->directory && (request.has_condition() || !request.value.empty())) return;
  if (!node->directory) {
    if (!request.met_by(*node)) return;
    if (!request.refresh) node->value = request.value;
  }
  node->modified = ++index_;
  node->ends_ns = request.ends_ns;
}

void V2Tree::remove(const Request& request) {
  Node* const node = find(request.path);
  if (node == nullptr) return;
  if (node->directory) {
    if (request.has_condition() || (!request.recursive && !request.directory)) return;
    if (!request.recursive && !node->children.empty()) return;
  } else if (!request.met_by(*node)) {
    return;
  }
  Node* const above = parent(request.path, /*make=*/false);
  if (above == nullptr) return;
  above->children.erase(std::string(request.path.substr(request.path.rfind('/') + 1)));
  ++index_;
}

void V2Tree::expire(int64_t now_ns) {
  // Each node that ends, and takes along what is below it, is one index.
  const auto sweep = [&](Node& node, const auto& self) -> void {
    for (auto child = node.children.begin(); child != node.children.end();) {
      const int64_t ends_ns = child->second.ends_ns;
      if (ends_ns != 0 && ends_ns <= now_ns) {
        child = node.children.erase(child);
        ++index_;
      } else {
        self(child->second, self);
        ++child;
      }
    }
  };
  sweep(root_, sweep);
}

V2Tree::Node* V2Tree::find(std::string_view path) {
  Node* node = &root_;
  const bool found = each_name(path, [&node](std::string_view name, bool) {
    const auto child = node->children.find(name);
    if (child == node->children.end()) return false;
    node = &child->second;
    return true;
  });
  return found ? node : nullptr;
}

V2Tree::Node* V2Tree::parent(std::string_view path, bool make) {
  Node* node = &root_;
  const bool found = each_name(path, [&](std::string_view name, bool last) {
    if (last) return true;
    const auto child = node->children.find(name);
    if (child != node->children.end()) {
      node = &child->second;
    } else if (make) {
      node = &(node->children[std::string(name)] = empty_directory());
    } else {
      return false;
    }
    return node->directory;
  });
  return found ? node : nullptr;
}

Status read_v2_tree(env::FileSystem& files, const std::string& snap_directory,
                    const std::string& wal_directory, V2Tree& tree) {
  auto starts = wal::valid_snapshots(files, wal_directory);
  GATEHOUSE_RETURN_IF_ERROR(starts.status());
  Status first_error;
  for (auto start = starts->rbegin(); start != starts->rend(); ++start) {
    V2Tree found;
    Status status;
    if (start->index > 0) {
      const auto dump = snap::load(
          files, env::join_path(snap_directory, snap::file_name(start->term, start->index)));
      status = dump.ok() ? found.load(dump->data.view()) : dump.status();
    }
    if (status.ok()) {
      const auto contents = wal::read(files, wal_directory, *start);
      status = contents.status();
      if (status.ok()) {
        for (const raft::Entry& entry : contents->entries) found.apply(entry);
        tree = std::move(found);
        return {};
      }
    }
    if (first_error.ok()) first_error = status;
  }
  return first_error.ok() ? not_found(wal_directory + ": the log has no beginning") : first_error;
}

uint64_t count_files(const V2Tree::Node& directory) {
  uint64_t files = 0;
  for (const auto& [name, node] : directory.children) {
    files += node.directory ? count_files(node) : 1;
  }
  return files;
}

}  // namespace gatehouse::replica
