#include "member/backup/writer/maintainer.h"

#include <algorithm>

#include "member/backup/writer/retention.h"

namespace gatehouse::backup {
namespace {

constexpr uint64_t kReadBytesPerMs = 64'000;
constexpr uint64_t kCheckIntervalMs = 30'000;
constexpr uint64_t kFirstRecheckMs = 200;
constexpr uint64_t kRereadIntervalMs = 3'600'000;
// After these times without a verdict from the writer, a member checks the target itself.
constexpr uint64_t kFirstVerdictWaitMs = 3'000;
constexpr uint64_t kNextVerdictWaitMs = 300'000;
constexpr uint64_t kTidyIntervalMs = 120'000;
// Slightly more than the time between two heads of an idle cluster.
constexpr uint64_t kWatchIntervalMs = 12'000;
// Expiring a whole generation must not postpone the next check for hours.
constexpr size_t kMaxRemovalsPerPass = 2'000;

class PacedTarget final : public Target {
 public:
  PacedTarget(Target& target, Source& source) : target_(target), source_(source) {}

  Result<std::string> get(const std::string& path, size_t expected_bytes) override {
    Result<std::string> bytes = target_.get(path, expected_bytes);
    if (bytes.ok()) unpaced_bytes_ += bytes->size();
    if (unpaced_bytes_ >= kReadBytesPerMs) source_.pause(unpaced_bytes_ / kReadBytesPerMs);
    unpaced_bytes_ %= kReadBytesPerMs;
    return bytes;
  }
  Status put(const std::string& path, std::string bytes) override {
    return target_.put(path, std::move(bytes));
  }
  Result<Listing> list(const std::string& directory, const std::string& start_after) override {
    return target_.list(directory, start_after);
  }
  Status remove(const std::string& path) override { return target_.remove(path); }
  void cancel() override { target_.cancel(); }

 private:
  Target& target_;
  Source& source_;
  uint64_t unpaced_bytes_ = 0;
};

bool reaches_head(const Generation& generation) {
  const std::vector<Window> windows = generation.windows();
  return !windows.empty() && windows.back().last.index >= generation.head.last.index;
}

}  // namespace

Maintainer::Maintainer(Options options, Source& source, Target& target, Ages& ages,
                       log::Logger logger)
    : options_(std::move(options)),
      source_(source),
      target_(std::make_unique<PacedTarget>(target, source)),
      ages_(ages),
      logger_(std::move(logger)),
      checker_(*target_) {}

Status Maintainer::check_if_due(const ShipperState& shipper, uint64_t snapshot_index) {
  if (shipper.generation.empty()) return {};
  const uint64_t now_ms = source_.steady_ms();
  if (generation_ != shipper.generation) {
    generation_ = shipper.generation;
    checker_.reset();
    merger_.emplace(*target_, merge_batch(options_));
    verdict_ = stored_ = {};
    snapshot_index_ = recent_log_floor_ = 0;
    floors_ = {};
    others_.clear();
    next_watch_ms_ = 0;
  }
  if (snapshot_index_ == 0 && verdict_ == Verdict()) {
    verdict_ms_ = now_ms;
    if (snapshot_index == 0) return {};
  }
  if (std::exchange(snapshot_index_, snapshot_index) != snapshot_index) {
    next_check_ms_ = retry_ms_ = 0;
  }
  if (now_ms < std::max(next_check_ms_, next_store_ms_)) return {};

  Status status = read_verdict();
  const auto passed = [this] { return verdict_.state == Verdict::State::kPassed; };
  const uint64_t patience_ms = passed() ? kNextVerdictWaitMs : kFirstVerdictWaitMs;
  if (shipper.writer || now_ms >= verdict_ms_ + patience_ms) status = check();
  retry_ms_ = status.ok() && passed()
                  ? 0
                  : std::clamp(retry_ms_ * 3 / 2, kFirstRecheckMs, kCheckIntervalMs);
  next_check_ms_ = std::max(next_check_ms_,
                            source_.steady_ms() + (retry_ms_ > 0 ? retry_ms_ : kCheckIntervalMs));
  return status.with_context("check");
}

Status Maintainer::read_verdict() {
  const Result<Object> object = read_object(*target_, Kind::kCheck, check_path(generation_));
  if (is_damage(object.status())) return {};
  GATEHOUSE_RETURN_IF_ERROR(object.status());
  const Verdict verdict = Verdict::decode(object->header);
  if (std::exchange(stored_, verdict) == verdict) return {};
  verdict_ = verdict;
  verdict_ms_ = source_.steady_ms();
  if (verdict.state == Verdict::State::kDamaged) checker_.reset();
  return {};
}

Status Maintainer::check() {
  Verdict verdict = verdict_;
  Status status = check_chain(verdict);
  if (status.code() == StatusCode::kCanceled) return status;
  if (is_damage(status)) {
    if (verdict_.state != Verdict::State::kDamaged) {
      LOG_WARN(logger_, "backup is incomplete; taking a new snapshot", {"error", status.message()});
    }
    verdict.state = Verdict::State::kDamaged;
  } else if (status.ok()) {
    verdict.state = Verdict::State::kPassed;
  } else if (verdict.state == Verdict::State::kPassed) {
    verdict.state = Verdict::State::kUnknown;
  }
  verdict.time_ms = source_.now_ms();
  verdict_ = verdict;
  verdict_ms_ = source_.steady_ms();
  next_store_ms_ = verdict_ms_ + kRewriteIntervalMs;
  const Status stored = target_->put(check_path(generation_), verdict.encode(floors_));
  if (stored.ok()) stored_ = verdict;
  return status.ok() ? stored : status;
}

Status Maintainer::check_chain(Verdict& verdict) {
  const uint64_t now_ms = source_.steady_ms();
  if (now_ms >= next_reread_ms_) checker_.reset();
  const Result<Generation> generation = read_own_generation(/*whole_log=*/false);
  GATEHOUSE_RETURN_IF_ERROR(generation.status());
  // A log that is never pruned takes a request per thousand segments to list.
  constexpr uint64_t kPausePerSegmentMs = 2;
  next_check_ms_ =
      now_ms + std::min(kPausePerSegmentMs * generation->segments.size(), kNextVerdictWaitMs / 2);
  if (generation->snapshots.empty()) {
    verdict.passed = {};
    return not_found(generation_ + "/snapshots is empty");
  }
  const uint64_t index = generation->snapshots.back().point.index;
  if (now_ms >= next_reread_ms_ || index != verdict.snapshot_index) {
    // Slightly later than an hourly snapshot, which makes reading the old chain unnecessary.
    next_reread_ms_ = now_ms + kRereadIntervalMs + kTidyIntervalMs;
  }
  Status status = checker_.check(*generation);
  if (status.ok() || is_damage(status)) {
    verdict.passed = checker_.passed();
    verdict.snapshot_index = index;
  }
  return status;
}

Status Maintainer::tidy_if_due(bool in_charge) {
  const uint64_t now_ms = source_.steady_ms();
  if (generation_.empty()) return {};
  GATEHOUSE_RETURN_IF_ERROR(watch_others_if_due().with_context("looking for other writers"));
  if (now_ms < next_tidy_ms_) return {};
  next_tidy_ms_ =
      now_ms + std::min(static_cast<uint64_t>(options_.snapshot_interval.count()), kTidyIntervalMs);
  const Result<std::vector<Generation>> catalog = survey(/*whole_log=*/in_charge);
  GATEHOUSE_RETURN_IF_ERROR(catalog.status().with_context("retention"));
  in_charge = in_charge && !etcd::histories_differ(catalog->front().label.history.id,
                                                   source_.member().history.id);
  // A full target must not prevent pruning, nor a locked one merging.
  const Status merged = in_charge ? merger_->merge(catalog->front()) : Status();
  GATEHOUSE_RETURN_IF_ERROR(prune(*catalog, in_charge).with_context("retention"));
  return merged.with_context("merging the log");
}

// Merging leaves delete markers throughout the retained log, so most listings cover only its end.
Result<Generation> Maintainer::read_own_generation(bool whole_log) {
  const Result<Floors> recorded = read_floors(*target_, generation_);
  GATEHOUSE_RETURN_IF_ERROR(recorded.status());
  floors_ = floors_.combined_with(*recorded);
  const Floors start = floors_.combined_with({.log = recent_log_floor_});
  Result<Generation> generation = whole_log ? read_generation(*target_, generation_)
                                            : read_generation(*target_, generation_, start);
  // A merged segment that starts earlier may have replaced those after the snapshot.
  if (generation.ok() && !whole_log && start != floors_ && !reaches_head(*generation)) {
    generation = read_generation(*target_, generation_, floors_);
  }
  if (!generation.ok() || generation->snapshots.empty()) return generation;
  recent_log_floor_ = generation->log_floor_for(generation->snapshots.back().point.index);
  if (whole_log) floors_ = generation->highest_floors();
  // Only their manifests reveal undeleted objects, and pruning removes those first.
  if (floors_.snapshots < recorded->snapshots) {
    GATEHOUSE_RETURN_IF_ERROR(target_->put(check_path(generation_), verdict_.encode(floors_)));
  }
  return generation;
}

Result<std::vector<Generation>> Maintainer::survey(bool whole_log) {
  const Result<std::vector<std::string>> names = list_generations(*target_);
  GATEHOUSE_RETURN_IF_ERROR(names.status());
  const uint64_t history = source_.member().history.id;
  std::vector<std::string> related;
  for (const std::string& name : *names) {
    if (name == generation_) continue;
    const Result<Label> label = read_label(*target_, name);
    const Status status = label.status();
    if (skip_unreadable(name, status)) continue;
    GATEHOUSE_RETURN_IF_ERROR(status);
    if (history != 0 && label->history.id == history) related.push_back(name);
  }

  std::vector<Generation> catalog;
  Result<Generation> own = read_own_generation(whole_log);
  GATEHOUSE_RETURN_IF_ERROR(own.status());
  catalog.push_back(*std::move(own));
  for (const std::string& name : related) {
    Result<Generation> generation = read_generation(*target_, name);
    if (skip_unreadable(name, generation.status())) continue;
    GATEHOUSE_RETURN_IF_ERROR(generation.status());
    catalog.push_back(*std::move(generation));
  }
  return catalog;
}

Status Maintainer::watch_others_if_due() {
  const uint64_t now_ms = source_.steady_ms();
  if (now_ms < next_watch_ms_) return {};
  next_watch_ms_ = now_ms + std::min(static_cast<uint64_t>(options_.snapshot_interval.count()),
                                     kCheckIntervalMs);
  const Result<std::vector<std::string>> names = list_generations(*target_);
  GATEHOUSE_RETURN_IF_ERROR(names.status());
  for (const std::string& name : *names) {
    Status status = name == generation_ ? Status() : watch_head(name);
    if (!status.ok() && !skip_unreadable(name, status)) return status;
  }
  std::erase_if(others_,
                [&](const auto& each) { return !std::ranges::binary_search(*names, each.first); });
  other_writers_ = static_cast<size_t>(std::ranges::count_if(others_, [this](const auto& each) {
    return each.second.live_until_ms > source_.steady_ms();
  }));
  return {};
}

Status Maintainer::watch_head(const std::string& generation) {
  const Result<Object> head = read_object(*target_, Kind::kHead, head_path(generation));
  if (is_damage(head.status())) return {};
  GATEHOUSE_RETURN_IF_ERROR(head.status());
  const uint64_t now_ms = source_.steady_ms();
  OtherHead& known =
      others_.try_emplace(generation, OtherHead{head->header, now_ms, now_ms}).first->second;
  if (now_ms < known.found_ms + kInactiveMs)
    next_watch_ms_ = std::min(next_watch_ms_, now_ms + kWatchIntervalMs);
  const bool recent = std::exchange(known.read_ms, now_ms) < known.found_ms + kWatchIntervalMs;
  if (std::exchange(known.head, head->header) == head->header) return {};
  const Result<Label> label = read_label(*target_, generation);
  GATEHOUSE_RETURN_IF_ERROR(label.status());
  // Members of one cluster that start at the same moment briefly write two generations.
  if (recent && !label->forked &&
      !etcd::histories_differ(label->history.id, source_.member().history.id))
    return {};
  if (known.live_until_ms == 0) {
    LOG_WARN(logger_,
             "another writer uses the backup target; give each cluster its own --backup-to",
             {"generation", generation}, {"history", etcd::history_id_text(label->history.id)},
             {"writer", head->body});
  }
  known.live_until_ms = now_ms + kInactiveMs;
  return {};
}

bool Maintainer::skip_unreadable(const std::string& generation, const Status& error) {
  if (generation == generation_ || !is_unreadable(error)) return false;
  if (unreadable_.insert(generation).second) {
    LOG_WARN(logger_, "skipping an unreadable backup generation", {"generation", generation},
             {"error", error.message()});
  }
  return true;
}

Status Maintainer::prune(const std::vector<Generation>& catalog, bool in_charge) {
  Retention retention(*target_, catalog, ages_,
                      {.minimum = Policy::of(options_), .merge_grace = merge_batch(options_)});
  GATEHOUSE_RETURN_IF_ERROR(retention.update_ages());
  for (const auto& [name, error] : retention.unreadable()) {
    if (!skip_unreadable(name, error)) return error;
  }
  if (!in_charge || options_.never_delete) return {};
  const Result<Retention::Paths> expired = retention.expired(catalog.front());
  GATEHOUSE_RETURN_IF_ERROR(expired.status());
  for (size_t i = 0; i < std::min(expired->size(), kMaxRemovalsPerPass); ++i) {
    GATEHOUSE_RETURN_IF_ERROR(target_->remove((*expired)[i]));
  }
  if (expired->size() > kMaxRemovalsPerPass) next_tidy_ms_ = 0;
  return {};
}

}  // namespace gatehouse::backup
