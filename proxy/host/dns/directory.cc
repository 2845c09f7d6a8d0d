#include "proxy/host/dns/directory.h"

#include <algorithm>
#include <utility>

#include "common/base/check.h"
#include "common/base/prefix.h"

namespace gatehouse::dns {

namespace {

// The parts of a path between slashes. One at its end is none: "/local/cluster/" is the zone's own.
std::vector<std::string_view> parts_of(std::string_view path) {
  std::vector<std::string_view> parts;
  while (!path.empty()) {
    path.remove_prefix(1);
    const size_t end = std::min(path.find('/'), path.size());
    if (end > 0 || end < path.size()) parts.push_back(path.substr(0, end));
    path.remove_prefix(end);
  }
  return parts;
}

bool is_wildcard(std::string_view label) { return label == "*" || label == "any"; }

// Whether a path begins with these labels, which may be wildcards.
bool matches(const std::vector<std::string>& labels, std::string_view path) {
  for (const std::string& label : labels) {
    if (path.size() < 2) return false;
    const std::string_view part = path.substr(1, path.find('/', 1) - 1);
    if (!is_wildcard(label) && label != part) return false;
    path.remove_prefix(1 + part.size());
  }
  return true;
}

Index::Kind kind_for(Type type) {
  switch (type) {
    case Type::kA:
      return Index::kIpv4;
    case Type::kAaaa:
      return Index::kIpv6;
    case Type::kCname:
    case Type::kPtr:
      return Index::kName;
    case Type::kTxt:
      return Index::kText;
    case Type::kMx:
      return Index::kMail;
    default:
      return Index::kHost;
  }
}

// Visits a range from its entry number `start`, wrapping around, until the visitor returns false.
template <typename Visitor>
void visit_from(const keys::Tree& tree, const etcd::KeyRange& range, size_t start,
                const Visitor& visitor) {
  if (start == 0) return tree.visit(range, visitor);
  const std::string_view middle = tree.at(tree.rank(range.key) + start).key();
  bool more = true;
  tree.visit({middle, range.end}, [&](const keys::Entry& entry) {
    more = visitor(entry);
    return more;
  });
  if (more) tree.visit({range.key, middle}, visitor);
}

std::vector<const keys::Tree*> with(std::vector<const keys::Tree*> lists,
                                    const keys::Tree& another) {
  lists.push_back(&another);
  return lists;
}

bool spend(size_t& budget) {
  if (budget == 0) return false;
  --budget;
  return true;
}

}  // namespace

std::optional<Name> Found::own_name() const {
  std::vector<std::string_view> parts = parts_of(key);
  if (service.target_strip < parts.size()) parts.resize(parts.size() - service.target_strip);
  Name name;
  const bool good = std::ranges::all_of(parts, [&](std::string_view part) {
    // Frameworks name an instance by its address. Go's resolver rejects a response with such a label.
    std::string label(part);
    std::ranges::replace_if(label, [](char c) { return c == '.' || c == ':'; }, '-');
    return name.prepend(label);
  });
  return good ? std::optional(std::move(name)) : std::nullopt;
}

// The keys that a name stands for.
struct Directory::Scope {
  std::string key;
  std::string end;
  size_t size = 0;                      // keys in the range
  std::vector<std::string> pattern;     // the labels from the first wildcard on
  size_t labels = SIZE_MAX - 1;         // of the name, once it is known to exist
  bool direct = false;                  // at most one label may follow the pattern
  const keys::Tree* group = nullptr;    // services of other groups do not count

  etcd::KeyRange range() const { return {key, end}; }
  // Whether the key, without the prefix, is that of an instance of a longer name.
  bool is_nested(std::string_view path) const {
    return static_cast<size_t>(std::ranges::count(path, '/')) > labels + 1;
  }
  bool admits(std::string_view candidate) const {
    if (pattern.empty()) return true;
    const std::string_view path = candidate.substr(key.size() - 1);
    return matches(pattern, path) &&
           (!direct || static_cast<size_t>(std::ranges::count(path, '/')) <= pattern.size() + 1);
  }
};

Services Directory::find(const Name& name, const Selection& selection) {
  Scope scope{.key = index_.zones().prefix + '/'};
  const std::vector<std::string_view> labels = name.labels();
  for (auto label = labels.rbegin(); label != labels.rend(); ++label) {
    if (label->find('/') != std::string_view::npos) return {};
    std::string part = fold(*label);
    if (scope.pattern.empty() && !is_wildcard(part)) {
      scope.key.append(part).append("/");
    } else {
      scope.pattern.push_back(std::move(part));
    }
  }
  const bool wild = !scope.pattern.empty();
  // Resolvers also ask for the zone itself, and "_tcp" and the like are not part of any service.
  const Name* const zone = index_.zones().around(name);
  if (zone != nullptr && *zone != name && scope.key.size() > index_.zones().prefix.size() + 1 &&
      scope.key.find("/_", index_.zones().prefix.size()) == std::string::npos) {
    paths_.emplace_back(scope.key, 0, scope.key.size() - 1);
  }
  scope.end = prefix_end(scope.key);
  scope.size = index_.keys().count(scope.range());
  if (scope.size == 0 && !wild) {
    scope.key.pop_back();
    scope.end.clear();
    scope.size = index_.keys().count(scope.range());
  }
  if (scope.size == 0 || (wild && first(scope, {&index_.keys()}) == nullptr)) return {};
  scope.labels = labels.size();
  scope.group = common_group(scope);
  scope.direct = selection.direct;

  Lists lists;
  for (const std::string& tag : selection.tags) lists.push_back(&tagged(scope, tag));
  if (selection.direct && !wild && !scope.range().point()) {
    lists.push_back(&index_.depths().of(labels.size() + 1));
  }
  const Type type = selection.type;
  Entries entries;
  collect_best(scope, with(lists, index_.of_kind(kind_for(type))), selection, entries);
  // Whether the name is an alias also depends on hosts that the answer would not contain.
  if ((type == Type::kA || type == Type::kAaaa || type == Type::kCname) &&
      index_.of_kind(Index::kName).count(scope.range()) > 0) {
    for (const Index::Kind kind : {Index::kAddress, Index::kExternalName}) {
      if (const auto* entry = first(scope, with(lists, index_.of_kind(kind)))) {
        entries.push_back(entry);
      }
    }
  }
  std::ranges::stable_sort(entries, {}, &keys::Entry::key);
  entries.erase(std::unique(entries.begin(), entries.end()), entries.end());

  Services services{.exists = true};
  services.all.reserve(entries.size());
  for (const keys::Entry* entry : entries) {
    if (spend(parsed_left_)) services.all.push_back(parse(*entry));
  }
  return services;
}

void Directory::collect(const Scope& scope, const Lists& lists, size_t limit, Entries& out) {
  if (out.size() >= limit || exhausted()) return;
  --steps_left_;
  std::vector<std::pair<size_t, const keys::Tree*>> sized;
  for (const keys::Tree* list : lists) {
    const bool complete = list->size() == index_.keys().size();
    sized.emplace_back(complete ? scope.size : list->count(scope.range()), list);
    if (sized.back().first == 0) return;
  }
  // Walks the shortest list and looks its entries up in those that can exclude any.
  std::ranges::sort(sized, [](const auto& a, const auto& b) { return a.first < b.first; });
  const size_t start = limit == 1 ? 0 : seed_ % sized[0].first;
  const bool all_fit = sized[0].first <= limit - out.size();
  if (!all_fit && limit > 1) sampled_ = true;
  visit_from(*sized[0].second, scope.range(), all_fit ? 0 : start, [&](const keys::Entry& entry) {
    if (!spend(steps_left_)) return false;
    const std::string_view key = entry.key();
    if (!scope.admits(key)) return true;
    if (scope.is_nested(key.substr(index_.zones().prefix.size())) &&
        index_.of_kind(Index::kUnregistered).find(key) == nullptr) {
      return true;
    }
    for (size_t i = 1; i < sized.size() && sized[i].first < scope.size; ++i) {
      if (!spend(steps_left_) || sized[i].second->find(key) == nullptr) return true;
    }
    if (scope.group == nullptr || scope.group->find(key) != nullptr ||
        index_.of_kind(Index::kGrouped).find(key) == nullptr) {
      out.push_back(&entry);
    }
    return out.size() < limit;
  });
}

const keys::Tree& Directory::tagged(const Scope& scope, const std::string& tag) {
  const keys::Tree& unindexed = index_.of_kind(Index::kUnindexedTags);
  if (unindexed.count(scope.range()) == 0) return index_.tags().of(tag);
  keys::Tree& list = completed_lists_.emplace_back(index_.tags().of(tag));
  const auto matches_tag = [&](const std::string& own) {
    return fold(own) == tag || '_' + fold(own) == tag;
  };
  // Each byte counts as a step, because one record can have thousands of tags.
  unindexed.visit(scope.range(), [&](const keys::Entry& entry) {
    steps_left_ -= std::min(steps_left_, entry.value().size());
    if (std::ranges::any_of(parse(entry).service.tags, matches_tag)) {
      list.put(keys::EntryRef(entry));
    }
    return steps_left_ > 0;
  });
  return list;
}

const keys::Entry* Directory::first(const Scope& scope, const Lists& lists) {
  Entries entries;
  collect(scope, lists, 1, entries);
  return entries.empty() ? nullptr : entries.front();
}

void Directory::collect_best(const Scope& scope, const Lists& lists, const Selection& selection,
                             Entries& out) {
  if (scope.size <= kMaxServices) return collect(scope, lists, kMaxServices, out);
  const auto nearest_first = [&](const Lists& tier) {
    if (!selection.near) return collect(scope, tier, kMaxServices, out);
    for (const auto& [distance, list] : index_.distances()) {
      collect(scope, with(tier, list), kMaxServices, out);
    }
  };
  if (selection.type != Type::kSrv && selection.type != Type::kMx) return nearest_first(lists);
  for (const auto& [priority, list] : index_.priorities()) nearest_first(with(lists, list));
}

const keys::Tree* Directory::common_group(const Scope& scope) {
  const keys::Tree& grouped = index_.of_kind(Index::kGrouped);
  const size_t count = grouped.count(scope.range());
  if (count == 0) return nullptr;
  for (const auto& [depth, nearest] : index_.depths()) {
    if (first(scope, {&nearest}) == nullptr) continue;
    const keys::Entry* const sample = first(scope, {&nearest, &grouped});
    if (sample == nullptr) return nullptr;
    const keys::Tree& group = index_.groups().of(parse(*sample).service.group);
    if (group.count(scope.range()) == count) return nullptr;  // there is no other to exclude
    if (scope.pattern.empty() && nearest.count(scope.range()) == scope.size) return nullptr;
    Entries entries;
    collect(scope, {&nearest, &grouped}, SIZE_MAX, entries);
    const bool agreed = std::ranges::all_of(
        entries, [&](const keys::Entry* entry) { return group.find(entry->key()) != nullptr; });
    return agreed ? &group : nullptr;
  }
  return nullptr;
}

Services Directory::find_names_of(const std::string& address) {
  const std::string prefix = Index::address_prefix(address);
  const std::string end = prefix_end(prefix);
  const size_t count = index_.addresses().count({prefix, end});
  const size_t start = count > kMaxServices ? seed_ % count : 0;
  if (count > kMaxServices) sampled_ = true;
  Services services;
  visit_from(index_.addresses(), {prefix, end}, start, [&](const keys::Entry& item) {
    if (!spend(steps_left_)) return false;
    Found found = parse(*index_.keys().find(item.key().substr(prefix.size())));
    found.service = {{.ttl_s = found.service.ttl_s}, /*address=*/"", found.own_name()};
    if (!found.service.name || index_.zones().around(*found.service.name) == nullptr) return true;
    services.exists = true;
    services.all.push_back(std::move(found));
    return services.all.size() < kMaxServices;
  });
  return services;
}

Found Directory::parse(const keys::Entry& entry) const {
  Result<Service> service = parse_service(entry.value());
  CHECK_MSG(service.ok(), "the index lists only valid records");
  // A kept instance may be dropped at any moment.
  if (service->keep_s != 0 && entry.revisions().modified == 0) service->ttl_s = 1;
  return {*std::move(service), entry.key().substr(index_.zones().prefix.size()), lease_of(entry)};
}

}  // namespace gatehouse::dns
