#include "proxy/host/sources/prefix_set.h"

#include <algorithm>
#include <utility>

#include "common/base/check.h"
#include "common/base/prefix.h"
#include "common/rpc/typed.h"
#include "etcd/access/credentials.h"
#include "etcd/client/call.h"
#include "etcd/client/requests.h"
#include "etcd/history_metadata.h"
#include "etcd/watch_messages.h"
#include "etcd/watch_progress.h"
#include "proxy/host/sources/values.h"
#include "proxy/keys/pacing.h"

namespace gatehouse::sources {
namespace {

constexpr uint64_t kGatherMs = 100;  // a burst of changes costs one copy of the input
constexpr uint64_t kRelistMs = 1000;
constexpr uint64_t kProbeRefusedMs = 5000;
constexpr uint64_t kReadTimeoutMs = 5000;
constexpr size_t kMaxParallelReads = 16;
// A member ignores progress requests while a watcher is behind, and etcd's grpc-proxy always does.
constexpr size_t kMaxUnanswered = 10;
constexpr uint64_t kFirstProofMs = 5000;
constexpr uint64_t kProofTickMs = 1000;

// Rendering a key takes several times the memory of a small pair.
size_t cost_of(const keys::EntryRef& pair) {
  constexpr size_t kBytesPerKey = 256;
  return pair ? kBytesPerKey + pair->record().size() : 0;
}

bool has_keys(const std::string& prefix, const PrefixSet::Copy& copy) {
  bool found = false;
  copy.pairs.visit(etcd::kAllKeys, [&](const keys::Entry& entry) {
    found = !copy.whole_names || is_below(prefix, entry.key().substr(prefix.size()));
    return !found;
  });
  return found;
}

bool has_directory(const PrefixSet::Copy& copy, const std::string& directory) {
  const std::string end = prefix_end(directory);
  return copy.pairs.count({directory, end}) > 0;
}

}  // namespace

PrefixSet::PrefixSet(Cluster& cluster, MemoryLimit& limit, Copies wanted,
                     std::function<void(const Copies&)> on_change)
    : cluster_(cluster),
      max_bytes_(limit.max_bytes()),
      on_change_(std::move(on_change)),
      copies_(std::move(wanted)) {
  CHECK(!copies_.empty());
  for (auto entry = copies_.begin(); entry != copies_.end(); ++entry) {
    shares_.try_emplace(entry->first, limit, [this, entry] {
      refuse_as_too_large(entry);
      executor_.destroy_later(std::move(watch_));
      sync_timer_.cancel();
      list_timer_.arm(0);
    });
  }
  list();
}

void PrefixSet::list() {
  list_timer_.cancel();
  relist_from_ms_ = executor_.now_ms() + kRelistMs;
  calls_.clear();
  watch_.reset();
  comparison_.reset();
  proof_ = {};
  proof_timer_.cancel();
  probes_.clear();
  probe_timer_.cancel();
  watched_.clear();
  events_.clear();
  response_.reset();
  overflowed_ = false;
  received_ = 0;
  pending_reads_ = 0;
  unanswered_ = 0;
  revision_ = 0;
  history_ = {};
  max_connection_ = Cluster::kAnyConnection;
  unlisted_ = copies_.begin();
  continue_listing();
}

// The first readable prefix determines the revision. The rest are read in parallel.
void PrefixSet::continue_listing() {
  while (unlisted_ != copies_.end() && pending_reads_ < (revision_ == 0 ? 1 : kMaxParallelReads)) {
    const auto entry = unlisted_++;
    const auto excess = excesses_.find(entry->first);
    if (excess != excesses_.end() && executor_.now_ms() < excess->second.retry_ms) continue;
    const client::Pager pager({entry->first, prefix_end(entry->first)}, revision_);
    read_page(std::make_shared<Listing>(Listing{entry, pager}));
  }
  if (pending_reads_ > 0) return;
  watch();
  publish();
}

void PrefixSet::read_page(const std::shared_ptr<Listing>& listing) {
  const auto done = [this, listing](Status status, std::string_view response) {
    auto& [prefix, copy] = *listing->entry;
    if (status.code() == StatusCode::kPermissionDenied || etcd::is_token_error(status.message())) {
      if (copy.refusal.code() != status.code()) copy.changed = true;
      excesses_.erase(prefix);
      copy.refusal = status.with_context("the proxy's --user may not read " + prefix);
      return;
    }
    if (status.ok()) status = on_page(*listing, response);
    if (!status.ok() && !listing->pager.shrink(status)) return retry(status.message());
    // Two prefixes that do not fit together must not keep displacing each other.
    MemoryLimit::Share& share = shares_.at(prefix);
    const size_t bytes =
        listing->pager.done() ? listing->bytes : std::max(listing->bytes, share.bytes());
    if (!share.resize(bytes, /*may_evict=*/!excesses_.contains(prefix))) {
      return refuse_as_too_large(listing->entry);
    }
    listing->pager.done() ? on_listed(*listing) : read_page(listing);
  };
  read(listing->pager.request(), listing->pager.max_response_bytes(), done);
}

Status PrefixSet::on_page(Listing& listing, std::string_view response) {
  const auto add = [&listing](const etcd::KeyValue& pair, std::string_view encoded) {
    const auto& [prefix, copy] = *listing.entry;
    keys::EntryRef entry = copy.pairs.get(pair.key);
    if (!entry || entry->value() != pair.value) entry = keys::EntryRef::parse(encoded);
    if (!entry || !pair.key.starts_with(prefix)) return;
    listing.bytes += cost_of(entry);
    listing.pairs.put(std::move(entry));
    listing.modified = std::max(listing.modified, pair.modified);
  };
  const auto page = listing.pager.read(response, add);
  if (page.ok() && revision_ == 0) {
    revision_ = listing.pager.revision();
    const etcd::ResponseHeader header = etcd::parse_header(page->header);
    cluster_id_ = header.cluster_id;
    member_id_ = header.member_id;
    max_connection_ = cluster_.last_connection();
  }
  return page.status();
}

void PrefixSet::on_listed(Listing& listing) {
  auto& [prefix, copy] = *listing.entry;
  if (!copy.refusal.ok()) copy.changed = true;
  copy.pairs.diff(listing.pairs, [&changed = copy.changed](const auto&, bool) { changed = true; });
  copy.refusal = Status();
  excesses_.erase(prefix);
  copy.pairs = std::move(listing.pairs);
  copy.modified = listing.modified;
  if (copy.sighting && !has_keys(prefix, copy)) check_if_lost(prefix, *copy.sighting);
  if (!copy.directories) return;
  for (auto& [directory, sighting] : *copy.directories) {
    if (!has_directory(copy, directory)) check_if_lost(directory, sighting);
  }
}

void PrefixSet::check_if_lost(const std::string& prefix, Sighting& sighting) {
  if (sighting.history_id != 0 && history_.known()) {
    sighting.lost = history_.id != sighting.history_id &&
                    history_.find_ancestor(sighting.history_id) == nullptr;
    return;
  }
  if (cluster_id_ != sighting.cluster_id || revision_ < sighting.revision) sighting.lost = true;
  if (sighting.lost) return;
  // The same history still has the keys at that revision, unless it has been compacted.
  etcdserverpb::RangeRequest request = client::prefix_request(prefix);
  request.set_revision(sighting.revision);
  request.set_count_only(true);
  read(rpc::serialize_message(request), SIZE_MAX,
       [this, &sighting](Status status, std::string_view response) {
         if (status.code() == StatusCode::kOutOfRange) return;
         etcdserverpb::RangeResponse range;
         if (status.ok()) status = rpc::parse_message(response, range);
         if (!status.ok()) return retry(status.message());
         sighting.lost = range.count() == 0;
       });
}

void PrefixSet::read(const std::string& request, size_t max_bytes, OnRange done) {
  rpc::CallOptions options;
  options.max_silence_ms = kReadTimeoutMs;
  options.max_receive_bytes = max_bytes;
  if (revision_ == 0) options.metadata.emplace_back(etcd::kAskHistoryKey, "true");
  const auto target = cluster_.calls_up_to(max_connection_);
  ++pending_reads_;
  calls_.push_back(rpc::call_unary(
      *target, client::kRange.path, options, request,
      [this, done = std::move(done)](const rpc::CallResult& result, std::string_view response) {
        if (list_timer_.armed()) return;  // another read has failed
        done(result.status, response);
        --pending_reads_;
        if (!list_timer_.armed()) continue_listing();
      },
      [this](const rpc::Metadata& metadata) {
        if (const auto encoded = rpc::find(metadata, etcd::kHistoryKey)) {
          history_ = etcd::decode_history(*encoded).value_or(etcd::History());
        }
      }));
}

void PrefixSet::refuse_as_too_large(Copies::iterator entry) {
  auto& [prefix, copy] = *entry;
  Excess& excess = excesses_[prefix];
  excess.pause_ms = keys::next_relist_pause_ms(excess.pause_ms, max_bytes_);
  excess.retry_ms = executor_.now_ms() + keys::with_jitter(excess.pause_ms, cluster_.entropy());
  shares_.at(prefix).resize(0);
  copy.pairs = {};
  copy.changed = true;
  copy.refusal = resource_exhausted(
      "the keys below " + prefix + " do not fit into the " + std::to_string(max_bytes_) +
      " bytes that all templates share; select fewer keys, or raise --mirror-max-bytes");
}

void PrefixSet::probe_refused() {
  probe_timer_.arm(kProbeRefusedMs);
  probes_.clear();
  for (const auto& [prefix, copy] : copies_) {
    if (copy.refusal.ok()) continue;
    if (const auto excess = excesses_.find(prefix); excess != excesses_.end()) {
      if (executor_.now_ms() >= excess->second.retry_ms) list_timer_.arm(0);
      continue;
    }
    etcdserverpb::RangeRequest request = client::prefix_request(prefix);
    request.set_count_only(true);
    const auto done = [this](const rpc::CallResult& result, const etcdserverpb::RangeResponse&) {
      if (result.status.ok()) list_timer_.arm(0);
    };
    probes_.push_back(client::call(cluster_, client::kRange, {}, request, done));
  }
}

void PrefixSet::watch() {
  for (auto& call : std::exchange(calls_, {})) executor_.destroy_later(std::move(call));
  for (auto entry = copies_.begin(); entry != copies_.end(); ++entry) {
    if (entry->second.refusal.ok()) watched_.push_back(entry);
  }
  if (watched_.empty() && excesses_.empty()) {
    return retry(copies_.begin()->second.refusal.message());
  }
  if (watched_.size() < copies_.size()) probe_timer_.arm(kProbeRefusedMs);
  if (watched_.empty()) return;
  rpc::CallOptions options;
  // Otherwise a partitioned member would keep the watch and stay silent.
  options.metadata.emplace_back("hasleader", "true");
  watch_ = cluster_.watches_up_to(max_connection_)->start(client::kWatch.path, options, *this);
  for (const Copies::iterator entry : watched_) {
    watch_->send(client::encode_watch({entry->first, prefix_end(entry->first)},
                                      {.start_revision = revision_ + 1}));
  }
  reliable_progress_ = history_.known();
  if (watched_.size() > 1 && !reliable_progress_) ask_version();
  applied_ = reached_ = proven_revision_ = proof_revision_ = revision_;
}

void PrefixSet::schedule_proof(uint64_t min_ms) {
  proof_timer_.arm(keys::with_jitter(min_ms, cluster_.entropy()));
}

uint64_t PrefixSet::proof_period_ms() const {
  size_t pairs = 0;
  for (const Copies::iterator entry : watched_) pairs += entry->second.pairs.size();
  return keys::proof_period_ms(pairs);
}

void PrefixSet::on_proof_timer() {
  if (comparison_) {
    proof_timer_.arm(kProofTickMs);
    return comparison_->on_tick(/*silence_counts=*/watch_ != nullptr);
  }
  const bool quiet =
      cluster_.revision_of(member_id_) == proof_revision_ && applied_ == proven_revision_;
  if (!watch_ || quiet) return schedule_proof(proof_period_ms());
  proof_ = {.applied = applied_};
  compare(0);
}

void PrefixSet::compare(size_t index) {
  const auto& [prefix, copy] = *watched_[index];
  proof_.index = index;
  proof_.versions = {{copy.pairs, reached_}};
  const auto read = [this](const rpc::CallOptions& options, std::string_view request,
                           rpc::UnaryDone done) {
    return rpc::call_unary(*cluster_.calls_up_to(max_connection_), client::kRange.path, options,
                           request, std::move(done));
  };
  const std::string end = prefix_end(prefix);
  keys::Comparison::Owner& owner = *this;
  comparison_.emplace(
      executor_, owner, read,
      keys::Comparison::Plan{
          .range = {prefix, end}, .copy = proof_.versions.front(), .since = proven_revision_});
  proof_timer_.arm(kProofTickMs);
}

std::optional<keys::Version> PrefixSet::version_up_to(int64_t revision) {
  // The prefix may have been evicted, or its events dropped.
  if (!watch_) return std::nullopt;
  const auto later =
      std::ranges::upper_bound(proof_.versions, revision, {}, &keys::Version::revision);
  if (later == proof_.versions.begin()) return std::nullopt;
  proof_.versions.erase(proof_.versions.begin(), std::prev(later));
  return keys::Version{proof_.versions.front().tree, std::min(revision, reached_)};
}

void PrefixSet::want(int64_t /*revision*/) {
  if (watch_ && reliable_progress_) watch_->send(etcd::encode_progress());
}

void PrefixSet::on_compared(keys::Comparison::Outcome outcome) {
  using enum keys::Comparison::Outcome;
  CHECK(comparison_.has_value());
  if (proof_.index == 0) proof_.revision = comparison_->cluster_revision();
  comparison_.reset();
  proof_.versions.clear();
  if (outcome == kUndecided) return schedule_proof(kFirstProofMs);
  if (outcome == kDifferent) {
    LOG_ERROR(cluster_.logger(), "a member's watch has lost an event; listing the keys again",
              {"prefix", watched_[proof_.index]->first});
    cluster_.on_lost_event();
  }
  if (outcome != kSame) return list_timer_.arm(0);
  if (proof_.index + 1 < watched_.size()) return compare(proof_.index + 1);
  proven_revision_ = std::min(proof_.revision, proof_.applied);
  proof_revision_ = proof_.revision;
  schedule_proof(proof_period_ms());
}

void PrefixSet::ask_version() {
  rpc::CallOptions options;
  options.max_silence_ms = kReadTimeoutMs;
  calls_.push_back(
      client::call(cluster_, client::kStatus, options, etcdserverpb::StatusRequest(),
                   [this](const rpc::CallResult&, const etcdserverpb::StatusResponse& status) {
                     reliable_progress_ = etcd::has_reliable_progress(status.version());
                   }));
}

void PrefixSet::on_part(std::string_view bytes, size_t remaining) {
  if (!watch_) return;
  if (comparison_) comparison_->on_watch_active();
  if (!response_) {
    response_ = std::make_unique<client::WatchReader>(bytes.size() + remaining,
                                                      std::bind_front(&PrefixSet::add_event, this));
  }
  if (!response_->feed(bytes)) {
    // The next list shows whether the keys themselves fit.
    return retry(overflowed_ ? "its changes exceed the memory limit"
                             : "a watch response is malformed");
  }
  if (!watch_) return;  // another of the prefixes has been evicted
  watch_->want_message();
  if (remaining > 0) return;
  const client::WatchSummary response = std::exchange(response_, nullptr)->summary();
  if (response.canceled) {
    cluster_.on_watch_canceled(response.reason);
    return retry("the watch was cancelled: " + response.reason);
  }
  if (response.created && !proof_timer_.armed()) {
    schedule_proof(response.header.revision > revision_ ? kFirstProofMs : proof_period_ms());
  }
  if (response.is_stream_progress()) return apply_events(response.header.revision);
  received_ = std::max(received_, response.last_revision);
  if (!events_.empty() && !sync_timer_.armed()) sync_timer_.arm(kGatherMs);
}

bool PrefixSet::add_event(const etcd::EventView& event) {
  const auto id = static_cast<size_t>(response_->summary().watch_id);
  keys::EntryRef pair = keys::EntryRef::parse(event.pair);
  if (id >= watched_.size() || !pair) return false;
  const std::string& prefix = watched_[id]->first;
  if (!watch_ || !pair->key().starts_with(prefix)) return true;
  MemoryLimit::Share& share = shares_.at(prefix);
  overflowed_ = !share.resize(share.bytes() + cost_of(pair));
  if (!overflowed_)
    events_.push_back({event.revision, watched_[id], std::move(pair), event.deleted});
  return !overflowed_;
}

void PrefixSet::on_finish(const rpc::CallResult& result) {
  if (watch_) retry(result.status.message());
}

void PrefixSet::synchronize() {
  if (events_.empty()) return;
  if (watched_.size() == 1) return apply_events(received_);
  if (!reliable_progress_ || ++unanswered_ > kMaxUnanswered) {
    const uint64_t now_ms = executor_.now_ms();
    return now_ms < relist_from_ms_ ? sync_timer_.arm(relist_from_ms_ - now_ms) : list();
  }
  watch_->send(etcd::encode_progress());
  sync_timer_.arm(kGatherMs);
}

void PrefixSet::apply_events(int64_t revision) {
  unanswered_ = 0;
  for (const Event& event : events_) {
    if (event.revision > revision) continue;
    applied_ = std::max(applied_, event.revision);
    auto& [prefix, copy] = *event.entry;
    copy.changed = true;
    copy.modified = event.revision;
    const size_t freed = event.deleted
                             ? cost_of(event.pair) + cost_of(copy.pairs.erase(event.pair->key()))
                             : cost_of(copy.pairs.put(event.pair));
    MemoryLimit::Share& share = shares_.at(prefix);
    share.resize(share.bytes() - freed);
    if (comparison_ && event.entry == watched_[proof_.index]) {
      proof_.versions.push_back({copy.pairs, event.revision});
    }
  }
  reached_ = std::max(reached_, revision);
  if (comparison_) comparison_->on_advanced(reached_);
  std::erase_if(events_, [&](const Event& event) { return event.revision <= revision; });
  publish();
}

// Returns whether the sighting has changed.
bool PrefixSet::refresh(std::optional<Sighting>& sighting, bool has_keys, int64_t modified) const {
  const std::optional<Sighting> before = sighting;
  if (!has_keys) {
    if (before && !before->lost) sighting.reset();
  } else if (!before || before->lost || before->history_id != history_.id || !history_.known()) {
    // Within a known history the revision is not needed, which saves a write for each change.
    sighting = Sighting{cluster_id_, history_.id, modified};
  }
  return sighting != before;
}

void PrefixSet::refresh_directories(Copy& copy) const {
  std::map<std::string, std::optional<Sighting>> all(copy.directories->begin(),
                                                     copy.directories->end());
  copy.pairs.visit(etcd::kAllKeys, [&all](const keys::Entry& entry) {
    all.try_emplace(std::string(entry.key().substr(0, entry.key().rfind('/') + 1)));
    return true;
  });
  copy.directories->clear();
  for (auto& [directory, sighting] : all) {
    const bool exists = has_directory(copy, directory);
    if (refresh(sighting, exists, copy.modified)) copy.changed = true;
    if (sighting) copy.directories->emplace(directory, *sighting);
  }
}

void PrefixSet::publish() {
  for (const Copies::iterator entry : watched_) {
    auto& [prefix, copy] = *entry;
    if (refresh(copy.sighting, has_keys(prefix, copy), copy.modified)) copy.changed = true;
    if (copy.directories) refresh_directories(copy);
  }
  on_change_(copies_);
  for (auto& [prefix, copy] : copies_) copy.changed = false;
}

void PrefixSet::retry(const std::string& why) {
  LOG_WARN_LIMITED(cluster_.logger(), "failed to follow the keys below a prefix; will try again",
                   {"prefix", copies_.begin()->first}, {"error", why});
  executor_.destroy_later(std::move(watch_));  // this may be one of its callbacks
  // With a single watcher, complete responses are whole revisions.
  if (watched_.size() > 1) sync_timer_.cancel();
  list_timer_.arm(kRelistMs);
}

}  // namespace gatehouse::sources
