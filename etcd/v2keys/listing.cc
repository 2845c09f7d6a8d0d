#include "etcd/v2keys/listing.h"

#include <algorithm>
#include <functional>
#include <optional>
#include <utility>

namespace gatehouse::v2keys {

Listing::Listing(const Layout& layout, std::string_view path, bool recursive)
    : layout_(layout), recursive_(recursive) {
  root_.node.path = path;
  root_.node.directory = true;
}

void Listing::add(const mvccpb::KeyValue& kv) {
  const std::optional<Layout::Place> place = layout_.place(kv.key());
  if (!place) return;
  if (root_.node.created == 0) root_.node = directory_node(root_.node.path, layout_, kv);
  std::string_view rest = place->path;
  rest.remove_prefix(root_.node.path == "/" ? 0 : root_.node.path.size());
  Branch* at = &root_;
  while (rest.size() > 1) {
    rest.remove_prefix(1);  // the slash
    const size_t length = std::min(rest.find('/'), rest.size());
    const std::string_view name = rest.substr(0, length);
    rest.remove_prefix(length);
    if (name.front() == '_') return;  // hidden, with all below it
    at = &child(*at, name, place->directory || !rest.empty(), kv);
    if (!recursive_) return;
  }
}

Listing::Branch& Listing::child(Branch& parent, std::string_view name, bool directory,
                                const mvccpb::KeyValue& kv) {
  const auto found = parent.children.find(name);
  if (found != parent.children.end() && (found->second.node.directory || !directory)) {
    return found->second;
  }
  // A directory takes the place of a file of its name, which only v3 users can have made.
  Branch branch;
  const std::string path = child_of(parent.node.path, name);
  branch.node = directory ? directory_node(path, layout_, kv) : file_node(path, kv);
  return parent.children.insert_or_assign(std::string(name), std::move(branch)).first->second;
}

std::string Listing::next_key(std::string_view last) const {
  const std::string start = layout_.directory(root_.node.path);
  const size_t slash = last.find('/', start.size());
  const bool hidden = last.size() > start.size() && last[start.size()] == '_';
  if (slash != std::string_view::npos && (!recursive_ || hidden)) {
    return std::string(last.substr(0, slash)) + '0';
  }
  return std::string(last) + '\0';
}

Node Listing::take() {
  collect(root_);
  return std::move(root_.node);
}

void Listing::collect(Branch& branch) {
  for (auto& [name, child] : branch.children) {
    collect(child);
    branch.node.nodes.push_back(std::move(child.node));
  }
}

}  // namespace gatehouse::v2keys
