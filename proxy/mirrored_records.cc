#include "proxy/mirrored_records.h"

#include <utility>

#include "common/base/check.h"
#include "common/base/prefix.h"

namespace gatehouse::proxy {
namespace {

std::string access_problem(const mirror::Mirror& records, bool is_public) {
  const mirror::Audience audience = records.condition().audience;
  if (audience == mirror::Audience::kDenied) {
    return std::string("authentication requires ") + (is_public ? "" : "--dns-public and ") +
           "a --user, with the right password, who may read the prefix " + records.prefix();
  }
  return records.state() == mirror::State::kGuarded && !is_public
             ? "authentication requires --dns-public"
             : "";
}

}  // namespace

MirroredRecords::MirroredRecords(env::Executor& executor, const mirror::Mirrors& mirrors)
    : executor_(executor),
      options_(mirrors.options()),
      wake_(std::make_shared<mirror::Wake>(executor, [this] {
        if (listener_) listener_();
      })) {
  const std::string end = prefix_end(options_.internal_prefix);
  const auto list = mirrors.list();
  for (const auto& each : *list) {
    if (!each->automatic() && each->range().covers({options_.internal_prefix, end})) {
      candidates_.insert(candidates_.begin(), each);
    }
  }
  CHECK_MSG(!candidates_.empty(), "no mirror has the service records");
  candidates_.front()->listeners.add(wake_);
}

MirroredRecords::~MirroredRecords() {
  candidates_.front()->listeners.remove(wake_);
  wake_->close();
}

// A wider mirror matters when only it has a copy on disk, as when DNS has just been enabled.
bool MirroredRecords::refresh() {
  source_ = candidates_.front().get();
  for (const auto& wider : candidates_) {
    const bool never_loaded =
        source_->state() == mirror::State::kLoading && source_->store.revision() == 0;
    if (never_loaded && is_readable(*wider)) source_ = wider.get();
  }
  const auto before = std::exchange(view_, source_->store.view());
  return view_ != before;
}

bool MirroredRecords::is_readable(const mirror::Mirror& mirror) const {
  if (mirror.serving(options_.internal_is_public)) return true;
  const mirror::Condition condition = mirror.condition();
  return condition.contents == mirror::Contents::kSaved &&
         (options_.internal_is_public || mirror.saved_without_auth());
}

Status MirroredRecords::availability() const {
  if (is_readable(*source_)) {
    const int64_t age_ms = static_cast<int64_t>(executor_.now_ms()) - source_->fresh_ms();
    if (options_.max_stale_ms == 0 || std::cmp_less_equal(age_ms, options_.max_stale_ms)) return {};
    return unavailable("the records are older than --max-stale");
  }
  if (source_->state() == mirror::State::kTooLarge) {
    return unavailable("the records exceed --mirror-max-bytes");
  }
  const std::string problem = access_problem(*source_, options_.internal_is_public);
  return unavailable(problem.empty() ? "the records have not been loaded" : problem);
}

std::string dns_access_problem(const mirror::Mirrors& mirrors) {
  const auto list = mirrors.list();
  for (const auto& each : *list) {
    if (!mirrors.is_internal(*each)) continue;
    return access_problem(*each, mirrors.options().internal_is_public);
  }
  return "";
}

}  // namespace gatehouse::proxy
