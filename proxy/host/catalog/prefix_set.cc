#include "proxy/host/catalog/prefix_set.h"

#include <algorithm>
#include <utility>

#include "common/base/check.h"
#include "common/base/prefix.h"
#include "common/rpc/typed.h"
#include "etcd/client/call.h"
#include "etcd/client/requests.h"
#include "etcd/history_metadata.h"
#include "etcd/range_proof.h"
#include "etcd/watch_messages.h"
#include "etcd/watch_progress.h"
#include "proxy/upstream/account.h"

namespace gatehouse::templates {
namespace {

constexpr uint64_t kGatherMs = 100;  // a burst of changes costs one copy of the input
constexpr uint64_t kRelistMs = 1000;
constexpr uint64_t kPartlyDeniedRelistMs = 5000;
constexpr uint64_t kReadTimeoutMs = 5000;
constexpr size_t kMaxParallelReads = 16;
// A member ignores progress requests while a watcher is behind, and etcd's grpc-proxy always does.
constexpr size_t kMaxUnanswered = 10;
constexpr uint64_t kFirstProofMs = 5000;
constexpr uint64_t kProofPeriodMs = 150'000;  // each takes up to half as long again

// An event that is still on its way makes a difference too, which costs only a needless list.
bool agrees(const std::string& prefix, const Input::Values& values, const etcd::Proof& proof) {
  return std::ssize(values) == proof.count &&
         std::ranges::all_of(proof.changed, [&](const etcd::KeyValue& pair) {
           if (!pair.key.starts_with(prefix)) return false;
           const auto found = values.find(std::string(pair.key.substr(prefix.size())));
           return found != values.end() && found->second == pair.value;
         });
}

bool has_keys(const std::string& prefix, const PrefixSet::Copy& copy) {
  return std::any_of(copy.values.begin(), copy.values.end(), [&](const auto& key) {
    return !copy.whole_names || is_below(prefix, key.first);
  });
}

bool has_directory(const PrefixSet::Copy& copy, const std::string& relative) {
  const auto first = copy.values.lower_bound(relative);
  return first != copy.values.end() && first->first.starts_with(relative);
}

}  // namespace

PrefixSet::PrefixSet(upstream::Upstream& upstream, Copies wanted,
                     std::function<void(const Copies&)> on_change)
    : upstream_(upstream), on_change_(std::move(on_change)), copies_(std::move(wanted)) {
  CHECK(!copies_.empty());
  list();
}

void PrefixSet::list() {
  list_timer_.cancel();
  relist_from_ms_ = upstream_.executor().now_ms() + kRelistMs;
  calls_.clear();
  watch_.reset();
  proof_.reset();
  proof_timer_.cancel();
  watched_.clear();
  events_.clear();
  response_.reset();
  received_ = 0;
  pending_reads_ = 0;
  unanswered_ = 0;
  revision_ = 0;
  history_ = {};
  max_connection_ = upstream::kAnyConnection;
  unlisted_ = copies_.begin();
  continue_listing();
}

// The first readable prefix determines the revision. The rest are read in parallel.
void PrefixSet::continue_listing() {
  while (unlisted_ != copies_.end() && pending_reads_ < (revision_ == 0 ? 1 : kMaxParallelReads)) {
    const client::Pager pager({unlisted_->first, prefix_end(unlisted_->first)}, revision_);
    read_page(std::make_shared<Listing>(Listing{unlisted_++, pager}));
  }
  if (pending_reads_ > 0) return;
  watch();
  publish();
}

void PrefixSet::read_page(const std::shared_ptr<Listing>& listing) {
  const auto done = [this, listing](Status status, std::string_view response) {
    auto& [prefix, copy] = *listing->entry;
    if (status.code() == StatusCode::kPermissionDenied ||
        upstream::Account::is_about_token(status.message())) {
      if (copy.refusal.ok()) copy.changed = true;
      copy.refusal = status.with_context("the proxy's --user may not read " + prefix);
      return;
    }
    if (status.ok()) status = on_page(*listing, response);
    if (!status.ok() && !listing->pager.shrink(status)) return retry(status.message());
    listing->pager.done() ? on_listed(*listing) : read_page(listing);
  };
  read(listing->pager.request(), listing->pager.max_response_bytes(), done);
}

Status PrefixSet::on_page(Listing& listing, std::string_view response) {
  const std::string& prefix = listing.entry->first;
  const auto page = listing.pager.read(response, [&](const etcd::KeyValue& pair, std::string_view) {
    if (!pair.key.starts_with(prefix)) return;
    listing.values.emplace(pair.key.substr(prefix.size()), pair.value);
    listing.modified = std::max(listing.modified, pair.modified);
  });
  if (page.ok() && revision_ == 0) {
    revision_ = listing.pager.revision();
    const etcd::ResponseHeader header = etcd::parse_header(page->header);
    cluster_id_ = header.cluster_id;
    member_id_ = header.member_id;
    max_connection_ = upstream_.last_connection();
  }
  return page.status();
}

void PrefixSet::on_listed(Listing& listing) {
  auto& [prefix, copy] = *listing.entry;
  if (!copy.refusal.ok() || listing.values != copy.values) copy.changed = true;
  copy.refusal = Status();
  copy.values = std::move(listing.values);
  copy.modified = listing.modified;
  if (copy.sighting && !has_keys(prefix, copy)) check_if_lost(prefix, *copy.sighting);
  if (!copy.directories) return;
  for (auto& [directory, sighting] : *copy.directories) {
    if (!has_directory(copy, directory.substr(prefix.size()))) check_if_lost(directory, sighting);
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
  upstream::Target target(
      upstream_,
      {.repeat = upstream::Repeat::kUntilAnswered, .own = true, .max_connection = max_connection_});
  ++pending_reads_;
  calls_.push_back(rpc::call_unary(
      target, client::kRange.path, options, request,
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

void PrefixSet::watch() {
  for (auto& call : std::exchange(calls_, {})) upstream_.executor().destroy_later(std::move(call));
  for (auto entry = copies_.begin(); entry != copies_.end(); ++entry) {
    if (entry->second.refusal.ok()) watched_.push_back(entry);
  }
  if (watched_.empty()) return retry(copies_.begin()->second.refusal.message());
  if (watched_.size() < copies_.size()) list_timer_.arm(kPartlyDeniedRelistMs);
  rpc::CallOptions options;
  // Otherwise a partitioned member would keep the watch and stay silent.
  options.metadata.emplace_back("hasleader", "true");
  upstream::Target target(upstream_,
                          {.stream = true, .own = true, .max_connection = max_connection_});
  watch_ = target.start(client::kWatch.path, options, *this);
  for (const Copies::iterator entry : watched_) {
    watch_->send(client::encode_watch({entry->first, prefix_end(entry->first)},
                                      {.start_revision = revision_ + 1}));
  }
  reliable_progress_ = history_.known();
  if (watched_.size() > 1 && !reliable_progress_) ask_version();
  applied_ = proven_revision_ = proof_revision_ = revision_;
}

void PrefixSet::schedule_proof(uint64_t min_ms) {
  proof_timer_.arm(min_ms + upstream_.entropy().next() % (min_ms / 2));
}

void PrefixSet::prove() {
  schedule_proof(kProofPeriodMs);
  const std::optional<upstream::MemberStatus> status = upstream_.status_of(member_id_);
  const bool quiet = status && status->revision == proof_revision_ && applied_ == proven_revision_;
  if (watch_ && !quiet) prove_prefix(0, 0, applied_);
}

// `revision` is that of the first prefix's proof, and so the earliest.
void PrefixSet::prove_prefix(size_t index, int64_t revision, int64_t applied) {
  if (index == watched_.size()) {
    proven_revision_ = std::min(revision, applied);
    proof_revision_ = revision;
    return;
  }
  const std::string& prefix = watched_[index]->first;
  rpc::CallOptions options;
  options.max_silence_ms = kReadTimeoutMs;
  options.max_receive_bytes = client::Pager::kPageBytes;
  upstream::Target target(
      upstream_,
      {.repeat = upstream::Repeat::kUntilAnswered, .own = true, .max_connection = max_connection_});
  const std::string request = etcd::encode_proof_query(
      {.range = {prefix, prefix_end(prefix)}, .since = proven_revision_, .values = true});
  proof_ = rpc::call_unary(
      target, client::kRange.path, options, request,
      [this, index, revision, applied](const rpc::CallResult& result, std::string_view response) {
        const StatusCode code = result.status.code();
        if (code == StatusCode::kUnavailable || code == StatusCode::kDeadlineExceeded) {
          return schedule_proof(kFirstProofMs);
        }
        const std::optional<etcd::Proof> proof = etcd::parse_proof(response);
        const auto& [name, copy] = *watched_[index];
        if (!result.status.ok() || !proof || !agrees(name, copy.values, *proof)) {
          listed_for_proof_ = true;
          return list_timer_.arm(0);
        }
        prove_prefix(index + 1, revision != 0 ? revision : proof->header.revision, applied);
      });
}

void PrefixSet::ask_version() {
  rpc::CallOptions options;
  options.max_silence_ms = kReadTimeoutMs;
  upstream::Target target(upstream_, {.repeat = upstream::Repeat::kUntilAnswered, .own = true});
  calls_.push_back(
      client::call(target, client::kStatus, options, etcdserverpb::StatusRequest(),
                   [this](const rpc::CallResult&, const etcdserverpb::StatusResponse& status) {
                     reliable_progress_ = etcd::has_reliable_progress(status.version());
                   }));
}

void PrefixSet::on_part(std::string_view bytes, size_t remaining) {
  if (!watch_) return;
  if (!response_) {
    response_ = std::make_unique<client::WatchReader>(bytes.size() + remaining,
                                                      std::bind_front(&PrefixSet::add_event, this));
  }
  if (!response_->feed(bytes)) return retry("a watch response is malformed");
  watch_->want_message();
  if (remaining > 0) return;
  const client::WatchSummary response = std::exchange(response_, nullptr)->summary();
  if (response.canceled) {
    if (upstream::Account* account = upstream_.options().account) {
      account->on_refused(response.reason);
    }
    return retry("the watch was cancelled: " + response.reason);
  }
  if (response.created && !proof_timer_.armed()) {
    // A prefix that changes all the time would otherwise be listed every few seconds.
    const bool soon =
        !std::exchange(listed_for_proof_, false) && response.header.revision > revision_;
    schedule_proof(soon ? kFirstProofMs : kProofPeriodMs);
  }
  if (response.is_stream_progress()) return apply_events(response.header.revision);
  received_ = std::max(received_, response.last_revision);
  if (!events_.empty() && !sync_timer_.armed()) sync_timer_.arm(kGatherMs);
}

bool PrefixSet::add_event(const etcd::EventView& event) {
  const auto id = static_cast<size_t>(response_->summary().watch_id);
  etcd::KeyValue pair;
  if (id >= watched_.size() || !etcd::parse_key_value(event.pair, pair)) return false;
  auto& [prefix, copy] = *watched_[id];
  if (!pair.key.starts_with(prefix)) return true;
  events_.push_back({event.revision, &copy, std::string(pair.key.substr(prefix.size())), {}});
  if (!event.deleted) events_.back().value = pair.value;
  return true;
}

void PrefixSet::on_finish(const rpc::CallResult& result) {
  if (watch_) retry(result.status.message());
}

void PrefixSet::synchronize() {
  if (events_.empty()) return;
  if (watched_.size() == 1) return apply_events(received_);
  if (!reliable_progress_ || ++unanswered_ > kMaxUnanswered) {
    const uint64_t now_ms = upstream_.executor().now_ms();
    return now_ms < relist_from_ms_ ? sync_timer_.arm(relist_from_ms_ - now_ms) : list();
  }
  watch_->send(etcd::encode_progress());
  sync_timer_.arm(kGatherMs);
}

void PrefixSet::apply_events(int64_t revision) {
  unanswered_ = 0;
  for (Event& event : events_) {
    if (event.revision > revision) continue;
    applied_ = std::max(applied_, event.revision);
    event.copy->changed = true;
    event.copy->modified = event.revision;
    if (event.value) {
      event.copy->values[event.name] = *std::move(event.value);
    } else {
      event.copy->values.erase(event.name);
    }
  }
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

void PrefixSet::refresh_directories(const std::string& prefix, Copy& copy) const {
  std::map<std::string, std::optional<Sighting>> all(copy.directories->begin(),
                                                     copy.directories->end());
  for (const auto& [name, value] : copy.values) {
    all.try_emplace(prefix + name.substr(0, name.rfind('/') + 1));
  }
  copy.directories->clear();
  for (auto& [directory, sighting] : all) {
    const bool exists = has_directory(copy, directory.substr(prefix.size()));
    if (refresh(sighting, exists, copy.modified)) copy.changed = true;
    if (sighting) copy.directories->emplace(directory, *sighting);
  }
}

void PrefixSet::publish() {
  for (const Copies::iterator entry : watched_) {
    auto& [prefix, copy] = *entry;
    if (refresh(copy.sighting, has_keys(prefix, copy), copy.modified)) copy.changed = true;
    if (copy.directories) refresh_directories(prefix, copy);
  }
  on_change_(copies_);
  for (auto& [prefix, copy] : copies_) copy.changed = false;
}

void PrefixSet::retry(const std::string& why) {
  LOG_WARN_LIMITED(upstream_.logger(), "failed to follow the keys below a prefix; will try again",
                   {"prefix", copies_.begin()->first}, {"error", why});
  upstream_.executor().destroy_later(std::move(watch_));  // this may be one of its callbacks
  // With a single watcher, complete responses are whole revisions.
  if (watched_.size() > 1) sync_timer_.cancel();
  list_timer_.arm(kRelistMs);
}

}  // namespace gatehouse::templates
