#include "proxy/mirror/store.h"

#include <algorithm>
#include <utility>

#include "common/base/check.h"
#include "etcd/access_grant.h"
#include "etcd/key_value.h"

namespace gatehouse::mirror {

namespace {

// What malloc adds, about.
constexpr size_t kAllocation = 16;
// Nodes that a change copies: a leaf and three above it.
constexpr size_t kCopiedNodes = sizeof(Tree::Node) + 3 * sizeof(keys::InnerNode);

size_t bytes_of(const EntryRef& entry) {
  return entry ? Entry::overhead() + entry->record().size() + kAllocation : 0;
}

bool is_oversized(const Step& step) {
  return step.complete && step.kept_bytes > Store::kMaxWindowBytes;
}

void charge_replaced(const Step& step) {
  for (const Change& change : step.changes) {
    // The reader's tree also keeps the leaf that the change has copied.
    if (change.previous) change.previous->charge(bytes_of(change.previous) + sizeof(Tree::Node));
  }
}

auto first_from(const std::deque<std::shared_ptr<const Step>>& steps, int64_t revision) {
  return std::lower_bound(steps.begin(), steps.end(), revision,
                          [](const auto& step, int64_t r) { return step->revision < r; });
}

}  // namespace

Store::~Store() { reset(Tree(), 0); }

void Store::reset(Tree tree, int64_t revision, bool new_history) {
  std::vector<EntryRef> old;
  old.reserve(tree_.size());
  tree_.visit(etcd::kAllKeys, [&](const Entry& entry) {
    old.emplace_back(entry);
    return true;
  });
  install(std::move(tree), revision, new_history);
  for (const EntryRef& entry : old) {
    if (!entry.is_last() && tree_.find(entry->key()) != entry.get()) entry->charge(bytes_of(entry));
  }
}

void Store::install(Tree tree, int64_t revision, bool new_history) {
  pending_.clear();
  unrecorded_.clear();
  tree_ = std::move(tree);
  record_bytes_ = 0;
  tree_.visit(etcd::kAllKeys, [&](const Entry& entry) {
    entry.charge(0);  // it may have been dropped before
    record_bytes_ += Entry::overhead() + entry.record().size() + kAllocation;
    return true;
  });
  published_record_bytes_ = record_bytes_;
  auto view = std::make_shared<const View>(View{revision, tree_, load() + 1, put_bytes_});
  const MutexLock lock(mutex_);
  ++load_;
  watched_from_ = 0;
  complete_ = keys::Completeness(keys::Completeness::Mark{revision, put_bytes_});
  if (new_history) {
    ++history_;
    anonymous_revision_ = 0;
    shown_revision_ = 0;
  }
  access_version_ = 0;
  last_deletion_ = revision;
  while (!steps_.empty()) drop_oldest_step();
  oldest_ = revision;
  oldest_tree_ = tree_;
  compacted_ = 0;
  expired_ = 0;
  replaced_revision_ = last_revision();
  view_ = std::move(view);
  revision_.store(revision, std::memory_order_release);
  published_keys_ = tree_.size();
  published_tree_bytes_ = tree_bytes();
}

Step& Store::pending(int64_t revision) {
  if (pending_.empty() || pending_.back()->revision != revision) {
    CHECK_MSG(revision > (pending_.empty() ? this->revision() : pending_.back()->revision),
              "events out of order");
    if (!pending_.empty()) pending_.back()->tree = tree_;
    pending_.push_back(std::make_shared<Step>());
    pending_.back()->revision = revision;
    // A step copies each node at most once. Nodes can be emptier than average.
    uncopied_bytes_ = kCopiedNodes + 2 * Tree::node_bytes(tree_.size());
  }
  return *pending_.back();
}

EntryRef Store::before_step(const Step& step, std::string_view key,
                            const EntryRef& replaced) const {
  if (!replaced || replaced->revisions().modified < step.revision) return replaced;
  // Changed twice in this revision.
  mutex_.assume_sole_writer();
  const Tree& before = pending_.size() > 1 ? pending_[pending_.size() - 2]->tree : view_->tree;
  return before.get(key);
}

void Store::record(Step& step, Change change, const EntryRef& replaced) {
  const size_t copied = std::min(kCopiedNodes, uncopied_bytes_);
  uncopied_bytes_ -= copied;
  step.kept_bytes += sizeof(Change) + copied + bytes_of(replaced);
  if (change.deleted) step.kept_bytes += bytes_of(change.entry);
  step.record_bytes += bytes_of(change.entry) + bytes_of(change.previous);
  step.changes.push_back(std::move(change));
  if (step.kept_bytes <= kMaxWindowBytes) return;
  step.complete = step.complete && may_exceed_window(step.kept_bytes);
  if (step.complete) return;
  // trim() will drop the step before any reader sees it.
  for (Change& each : step.changes) {
    if (each.previous) unrecorded_.push_back(std::move(each.previous));
  }
  step.changes.clear();
}

bool Store::may_exceed_window(size_t bytes) const {
  const MutexLock lock(mutex_);
  return !cursors_.empty() && client_memory::has_room(bytes + client_memory::max_bytes() / 2);
}

void Store::put(int64_t revision, EntryRef entry) {
  Step& step = pending(revision);
  record_bytes_ += bytes_of(entry);
  put_bytes_ += entry->record().size();
  const EntryRef replaced = tree_.put(entry);
  record_bytes_ -= bytes_of(replaced);
  const bool creation = entry->revisions().created == revision;
  EntryRef previous = creation ? EntryRef() : before_step(step, entry->key(), replaced);
  record(step, {false, std::move(entry), std::move(previous)}, replaced);
}

void Store::erase(int64_t revision, EntryRef tombstone) {
  Step& step = pending(revision);
  const EntryRef replaced = tree_.erase(tombstone->key());
  if (!replaced) return;
  last_deletion_ = revision;
  record_bytes_ -= bytes_of(replaced);
  EntryRef previous = before_step(step, tombstone->key(), replaced);
  record(step, {true, std::move(tombstone), std::move(previous)}, replaced);
}

void Store::publish(int64_t revision) {
  if (!pending_.empty()) {
    pending_.back()->tree = tree_;
    CHECK(pending_.back()->revision <= revision);
  }
  if (revision <= this->revision()) return;
  auto view = std::make_shared<const View>(View{revision, tree_, load(), put_bytes_});
  std::shared_ptr<const View> old;  // destroyed after the lock
  {
    const MutexLock lock(mutex_);
    for (std::shared_ptr<Step>& step : pending_) {
      if (is_oversized(*step)) {
        oversized_.set(oversized_.bytes() + step->kept_bytes);
        expired_ = std::max(expired_, step->revision);
      } else {
        window_bytes_ += step->kept_bytes;
      }
      steps_.push_back(std::move(step));
    }
    trim();
    old = std::exchange(view_, std::move(view));
    drop_expired_steps();
    revision_.store(revision, std::memory_order_release);
    published_keys_ = tree_.size();
    published_tree_bytes_ = tree_bytes();
  }
  pending_.clear();
  published_record_bytes_ = record_bytes_;
  old.reset();
  for (; !unrecorded_.empty(); unrecorded_.pop_front()) {
    const EntryRef& entry = unrecorded_.front();
    if (!entry.is_last()) entry->charge(bytes_of(entry));
  }
}

void Store::discard() {
  pending_.clear();
  unrecorded_.clear();
  tree_ = view()->tree;
  record_bytes_ = published_record_bytes_;
}

void Store::trim() {
  const size_t room = std::min(kMaxWindowBytes, max_bytes_ - std::min(max_bytes_, tree_bytes()));
  while (steps_.size() > kMaxSteps || (window_bytes_ > room && !steps_.empty())) {
    drop_oldest_step();
  }
}

void Store::drop_oldest_step() {
  const std::shared_ptr<const Step> gone = std::move(steps_.front());
  steps_.pop_front();
  if (is_oversized(*gone)) {
    oversized_.set(oversized_.bytes() - gone->kept_bytes);
  } else {
    window_bytes_ -= gone->kept_bytes;
  }
  charge_replaced(*gone);
  oldest_ = gone->revision;
  oldest_tree_ = gone->tree;
}

std::shared_ptr<const View> Store::view() const {
  const MutexLock lock(mutex_);
  return view_;
}

int64_t Store::oldest() const {
  const MutexLock lock(mutex_);
  return oldest_;
}

int64_t Store::horizon() const {
  const MutexLock lock(mutex_);
  return std::max({oldest_, compacted_, expired_});
}

std::optional<Tree> Store::at(int64_t revision) const {
  const MutexLock lock(mutex_);
  if (revision < std::max({oldest_, compacted_, expired_})) return std::nullopt;
  if (revision > view_->revision) return std::nullopt;
  auto after = first_from(steps_, revision + 1);
  return after == steps_.begin() ? oldest_tree_ : (*std::prev(after))->tree;
}

Store::Basis Store::basis(const KeyRange& range) const {
  const MutexLock lock(mutex_);
  const keys::Completeness::Mark mark = complete_.of(range);
  return {view_, mark.revision, view_->put_bytes - mark.put_bytes};
}

void Store::note_complete(const View& view, const std::optional<KeyRange>& range,
                          int64_t revision) {
  const MutexLock lock(mutex_);
  if (view.load != view_->load) return;
  const keys::Completeness::Mark mark{revision, view.put_bytes};
  range ? complete_.raise(*range, mark) : complete_.raise(mark);
}

std::shared_ptr<const View> Store::view_up_to(int64_t revision) const {
  std::shared_ptr<const View> newest = view();
  if (newest->revision <= revision) return newest;
  std::optional<Tree> tree = at(revision);
  if (!tree || load() != newest->load) return nullptr;
  return std::make_shared<const View>(
      View{revision, *std::move(tree), newest->load, newest->put_bytes});
}

bool Store::unchanged_since(int64_t revision, const Tree& tree, const KeyRange& range,
                            Deletions deletions) const {
  const auto is_old = [revision](const Entry& entry) {
    return entry.revisions().modified <= revision;
  };
  if (range.point()) {
    if (const Entry* const entry = tree.find(range.key)) return is_old(*entry);
  }
  bool unchanged = true;
  if (const std::optional<Tree> before = at(revision)) {
    before->part(range).diff(tree.part(range), [&](const Entry&, bool) { unchanged = false; });
    return unchanged;
  }
  if (deletions == Deletions::kRuledOut && last_deletion_.load() > revision) return false;
  tree.visit(range, [&](const Entry& entry) { return unchanged = is_old(entry); });
  return unchanged;
}

void Store::set_access_version(uint64_t version) {
  if (version == access_version()) return;
  // What the store has already may be newer than what this member has applied.
  announced_after_ = revision();
  access_version_ = version;
}

bool Store::permission_holds(uint64_t granted_version, int64_t revision) const {
  const uint64_t version = access_version();
  return version != 0 && revision > announced_after_.load() &&
         etcd::still_holds(granted_version, version);
}

bool Store::steps(int64_t from, size_t limit,
                  std::vector<std::shared_ptr<const Step>>& out) const {
  const MutexLock lock(mutex_);
  if (from <= oldest_ || view_->revision == 0) return false;
  for (auto it = first_from(steps_, from); it != steps_.end() && limit > 0; ++it, --limit) {
    out.push_back(*it);
  }
  return true;
}

void Store::compact(int64_t revision) {
  const MutexLock lock(mutex_);
  // Watchers may begin at the compacted revision itself, so that its step stays.
  expired_ = std::max(expired_, revision - 1);
  compacted_ = std::max(compacted_, revision);
  drop_expired_steps();
}

void Store::forget_before(int64_t revision) {
  const MutexLock lock(mutex_);
  expired_ = std::max(expired_, revision);
  drop_expired_steps();
}

void Store::drop_expired_steps() {
  // Set before the cursors are read, so that one that moves meanwhile comes back here.
  has_expired_ = oldest_ < expired_ || window_bytes_ > spare_bytes_;
  int64_t unneeded = view_->revision;
  for (const Cursor* cursor : cursors_) unneeded = std::min(unneeded, cursor->load() - 1);
  while (!steps_.empty() && steps_.front()->revision <= unneeded &&
         (steps_.front()->revision <= expired_ || window_bytes_ > spare_bytes_)) {
    drop_oldest_step();
  }
  oldest_ = std::max(oldest_, std::min(unneeded, expired_));
}

void Store::add_cursor(const Cursor& cursor) {
  const MutexLock lock(mutex_);
  cursors_.push_back(&cursor);
}

void Store::move_cursor(Cursor& cursor, int64_t revision) {
  if (cursor.load() == revision) return;
  cursor = revision;
  if (!has_expired_) return;
  const MutexLock lock(mutex_);
  drop_expired_steps();
}

void Store::remove_cursor(const Cursor& cursor) {
  const MutexLock lock(mutex_);
  std::erase(cursors_, &cursor);
  drop_expired_steps();
}

int64_t Store::compacted() const {
  const MutexLock lock(mutex_);
  return compacted_;
}

}  // namespace gatehouse::mirror
