#include "etcd/v2keys/feeds.h"

#include <algorithm>
#include <map>

#include "etcd/access/credentials.h"
#include "etcd/v2keys/clock.h"
#include "etcd/v2keys/store_watch.h"

namespace gatehouse::v2keys {

namespace {

std::string caller_key(const rpc::CallOptions& options) {
  static const env::PeerInfo no_certificate{};
  const etcd::Credentials credentials = etcd::credentials_of(
      options.metadata, options.peer != nullptr ? *options.peer : no_certificate);
  return std::to_string(static_cast<int>(credentials.kind)).append(credentials.value);
}

}  // namespace

// One watch and who shares it.
class Feed final : private StoreWatch::Reader {
 public:
  Feed(Feeds& feeds, rpc::CallTarget& store, const Layout& layout, int64_t from,
       const rpc::CallOptions& options)
      : feeds_(feeds),
        layout_(layout),
        caller_(caller_key(options)),
        position_(from - 1),
        watch_(store, options, layout, from, *this) {}

  // The last revision that it has begun to read, or the one before its first.
  int64_t position() const { return position_; }
  const std::string& caller() const { return caller_; }
  bool empty() const { return waiters_.empty(); }
  bool busy() const { return busy_; }
  bool within_revision() const { return !kept_.changes.empty(); }

  void add(Waiter& waiter) {
    waiter.feed_ = this;
    waiters_.emplace(waiter.path_, &waiter);
  }

  void remove(Waiter& waiter) {
    waiter.feed_ = nullptr;
    const auto [begin, end] = waiters_.equal_range(waiter.path_);
    waiters_.erase(std::find_if(begin, end, [&](const auto& at) { return at.second == &waiter; }));
  }

  void move_waiters_to(Feed& other) {
    for (const auto& [path, waiter] : std::exchange(waiters_, {})) other.add(*waiter);
  }

 private:
  using Waiters = std::multimap<std::string, Waiter*, std::less<>>;

  // A revision is interpreted at its end, where its record is. Of a large deletion, only the first
  // changes are kept until then, and those that a waiter needs.
  struct Kept {
    struct Share {
      size_t line_bytes = 0;  // a lower bound
      bool full = false;
    };
    std::vector<mvccpb::Event> changes;
    size_t deletions = 0;
    std::map<const Waiter*, Share> shares;
  };

  void on_change(mvccpb::Event change) override {
    // A v2 write names a file or a directory, whose key is among its first deletions.
    constexpr size_t kAlwaysKept = 4;
    position_ = change.kv().mod_revision();
    if (change.type() == mvccpb::Event::PUT || ++kept_.deletions <= kAlwaysKept ||
        claim_for_waiters(change)) {
      kept_.changes.push_back(std::move(change));
    }
  }

  // Whether any waiter needs this deletion, as an event or as proof that its directory is gone.
  bool claim_for_waiters(const mvccpb::Event& deletion) {
    constexpr size_t kMinLineBytes = 100;
    const std::optional<Layout::Place> place = layout_.place(deletion.kv().key());
    if (!place) return false;
    bool needed = false;
    for (std::string_view at = place->path;; at = parent_of(at)) {
      for (auto [each, end] = waiters_.equal_range(at); each != end; ++each) {
        const Waiter& waiter = *each->second;
        const auto [entry, first] = kept_.shares.try_emplace(&waiter);
        needed |= first;
        Kept::Share& share = entry->second;
        const bool visible =
            at == place->path || (waiter.recursive_ && !is_hidden_below(at, place->path));
        if (!visible || place->directory || share.full) continue;
        needed = true;
        share.full = share.line_bytes > waiter.max_bytes_;  // this line makes the waiter leave
        share.line_bytes += kMinLineBytes + place->path.size() + deletion.prev_kv().value().size();
      }
      if (at == "/") return needed;
    }
  }

  void on_revision_end() override {
    const Kept kept = std::exchange(kept_, {});
    std::vector<const mvccpb::Event*> changes;
    changes.reserve(kept.changes.size());
    for (const mvccpb::Event& change : kept.changes) changes.push_back(&change);
    busy_ = true;
    for (const Event& event : events_of(layout_, changes)) {
      std::string line;
      for (Waiter* waiter : waiters_for(event)) {
        if (waiter->from_ > position_) continue;
        if (line.empty()) {
          const Node* previous = event.previous ? &*event.previous : nullptr;
          line = action_json(event.action, event.node, previous, unix_ms()) + "\n";
        }
        waiter->on_event(line);
      }
    }
    busy_ = false;
    feeds_.settle(*this);
  }

  void on_watch_end(int64_t compacted) override {
    const std::unique_ptr<Feed> self = feeds_.remove(*this);
    for (const auto& [path, waiter] : std::exchange(waiters_, {})) {
      waiter->feed_ = nullptr;
      waiter->on_feed_end(compacted);
    }
  }

  std::vector<Waiter*> waiters_for(const Event& event) const {
    std::vector<Waiter*> found;
    const std::string& path = event.node.path;
    const auto add_those_at = [&](std::string_view at, bool only_recursive) {
      const auto [begin, end] = waiters_.equal_range(at);
      for (auto each = begin; each != end; ++each) {
        if (each->second->recursive_ || !only_recursive) found.push_back(each->second);
      }
    };
    add_those_at(path, /*only_recursive=*/false);
    for (std::string_view above = path; above != "/";) {
      above = parent_of(above);
      if (!is_hidden_below(above, path)) add_those_at(above, /*only_recursive=*/true);
    }
    if (event.gone_below.empty()) return found;
    // Whose node went, or its directory, which may have had no key of its own.
    const auto end = waiters_.lower_bound(path + '0');
    for (auto each = waiters_.lower_bound(path + '/'); each != end; ++each) {
      const auto gone = event.gone_below.lower_bound(each->first);
      const bool went = gone != event.gone_below.end() && *gone == each->first;
      const auto below = event.gone_below.lower_bound(each->first + '/');
      if (went || (below != event.gone_below.end() && below->starts_with(each->first + '/'))) {
        found.push_back(each->second);
      }
    }
    return found;
  }

  Feeds& feeds_;
  const Layout& layout_;
  const std::string caller_;
  Waiters waiters_;  // by their paths
  int64_t position_;
  Kept kept_;
  bool busy_ = false;  // tells its waiters
  StoreWatch watch_;
};

Feeds::Feeds(rpc::CallTarget& store, const Layout& layout) : store_(store), layout_(layout) {}

Feeds::~Feeds() = default;

int64_t Feeds::join(Waiter& waiter, int64_t from, int64_t now, const rpc::CallOptions& options) {
  std::vector<std::unique_ptr<Feed>>& feeds = by_caller_[caller_key(options)];
  Feed* feed = nullptr;
  for (const auto& each : feeds) {
    if (from != 0 && each->position() >= from) continue;
    if (feed == nullptr || each->position() > feed->position()) feed = each.get();
  }
  if (feed == nullptr) {
    const int64_t start = from == 0 ? now + 1 : std::min(from, now + 1);
    feed = feeds.emplace_back(std::make_unique<Feed>(*this, store_, layout_, start, options)).get();
  }
  const int64_t index = std::max(now, feed->position());
  waiter.from_ = from == 0 ? index + 1 : from;
  feed->add(waiter);
  return index;
}

void Feeds::leave(Waiter& waiter) {
  Feed* const feed = waiter.feed_;
  if (feed == nullptr) return;
  feed->remove(waiter);
  if (feed->empty() && !feed->busy()) remove(*feed);
}

void Feeds::settle(Feed& feed) {
  for (const auto& other : by_caller_.at(feed.caller())) {
    if (other.get() != &feed && other->position() == feed.position() && !other->within_revision()) {
      feed.move_waiters_to(*other);
      break;
    }
  }
  if (feed.empty()) remove(feed);
}

std::unique_ptr<Feed> Feeds::remove(const Feed& feed) {
  std::vector<std::unique_ptr<Feed>>& feeds = by_caller_.at(feed.caller());
  const auto found = std::find_if(feeds.begin(), feeds.end(),
                                  [&](const auto& each) { return each.get() == &feed; });
  std::unique_ptr<Feed> removed = std::move(*found);
  feeds.erase(found);
  if (feeds.empty()) by_caller_.erase(removed->caller());
  return removed;
}

}  // namespace gatehouse::v2keys
