#include "etcd/v2keys/event.h"

#include <utility>

namespace gatehouse::v2keys {

namespace {

bool is_deletion(const mvccpb::Event& change) { return change.type() == mvccpb::Event::DELETE; }

Node deleted_node(const Node& before, int64_t revision) {
  Node node;
  node.path = before.path;
  node.directory = before.directory;
  node.modified = revision;
  node.created = before.created;
  return node;
}

Node directory_before(const Layout& layout, std::string_view path, const mvccpb::Event& change) {
  Node node = directory_node(path, layout, change.prev_kv());
  // The key of a deletion has no more than its name where there is no prev_kv.
  if (node.created == 0) node.created = node.modified = change.kv().create_revision();
  return node;
}

// What a client of v3 did to one key.
std::optional<Event> plain_event(const Layout& layout, const mvccpb::Event& change) {
  const std::optional<Layout::Place> place = layout.place(change.kv().key());
  if (!place || place->path == "/") return std::nullopt;
  Event event;
  if (is_deletion(change)) {
    // What is below keeps the directory.
    if (place->directory) return std::nullopt;
    event.action = change.prev_kv().lease() != 0 ? "expire" : "delete";
    event.previous = file_node(place->path, change.prev_kv());
    event.node = deleted_node(*event.previous, change.kv().mod_revision());
    return event;
  }
  event.action = "set";
  event.node = place->directory ? directory_node(place->path, layout, change.kv())
                                : file_node(place->path, change.kv());
  if (change.has_prev_kv() && !place->directory) {
    event.previous = file_node(place->path, change.prev_kv());
  }
  return event;
}

// What the record tells of.
class Recorded {
 public:
  Recorded(const Layout& layout, std::string_view action, std::string_view path,
           const std::vector<const mvccpb::Event*>& changes)
      : layout_(layout), path_(path), changes_(changes) {
    event_.action = action;
  }

  std::optional<Event> read() {
    const mvccpb::Event* file = find(layout_.file(path_));
    const mvccpb::Event* directory = find(layout_.directory(path_));
    if (file != nullptr && has_before(*file)) event_.previous = file_node(path_, file->prev_kv());
    if (directory != nullptr && !is_deletion(*directory)) {
      if (directory->has_prev_kv()) {
        event_.previous = directory_before(layout_, path_, *directory);
      }
      event_.node = directory_node(path_, layout_, directory->kv());
      event_.node.modified = directory->kv().mod_revision();
      return std::move(event_);
    }
    if (file != nullptr && !is_deletion(*file)) {
      event_.node = file_node(path_, file->kv());
      return std::move(event_);
    }
    if (file == nullptr) find_directory_gone();
    if (!event_.previous) return std::nullopt;
    event_.node = deleted_node(*event_.previous, changes_.front()->kv().mod_revision());
    return std::move(event_);
  }

 private:
  static bool has_before(const mvccpb::Event& change) {
    return change.has_prev_kv() || is_deletion(change);
  }

  const mvccpb::Event* find(const std::string& key) const {
    for (const mvccpb::Event* change : changes_) {
      if (change->kv().key() == key) return change;
    }
    return nullptr;
  }

  // The directory's own key comes first of its range.
  void find_directory_gone() {
    const std::string start = layout_.directory(path_);
    for (const mvccpb::Event* change : changes_) {
      if (!is_deletion(*change) || !change->kv().key().starts_with(start)) continue;
      if (!event_.previous) event_.previous = directory_before(layout_, path_, *change);
      const std::optional<Layout::Place> place = layout_.place(change->kv().key());
      if (place && place->path != path_) event_.gone_below.insert(place->path);
    }
  }

  const Layout& layout_;
  const std::string_view path_;
  const std::vector<const mvccpb::Event*>& changes_;
  Event event_;
};

}  // namespace

std::vector<Event> events_of(const Layout& layout,
                             const std::vector<const mvccpb::Event*>& changes) {
  std::vector<Event> events;
  const auto add = [&events](std::optional<Event> event) {
    if (event) events.push_back(*std::move(event));
  };
  for (const mvccpb::Event* change : changes) {
    if (change->kv().key() != layout.record() || is_deletion(*change)) continue;
    const std::string_view record = change->kv().value();
    const size_t space = record.find(" /");
    if (space == std::string_view::npos) break;
    const std::string_view action = record.substr(0, space);
    if (action != "refresh")
      add(Recorded(layout, action, record.substr(space + 1), changes).read());
    return events;
  }
  for (const mvccpb::Event* change : changes) add(plain_event(layout, *change));
  return events;
}

bool is_hidden_below(std::string_view from, std::string_view path) {
  const size_t start = from == "/" ? 0 : from.size();
  return path.find("/_", start) != std::string_view::npos;
}

}  // namespace gatehouse::v2keys
