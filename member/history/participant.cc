#include "member/history/participant.h"

#include <algorithm>
#include <utility>

#include "member/history/conditions.h"

namespace gatehouse::history {
namespace {

// In election timeouts. A shorter time without a leader is an election, and needs no explanation.
constexpr uint64_t kExplainAfter = 3;

}  // namespace

Participant::Participant(env::Executor& executor, const Survey::Deps& deps,
                         metrics::Registry& registry, log::Logger logger)
    : executor_(executor), deps_(deps), logger_(std::move(logger)) {
  auto family = registry.gauge_family(
      "gatehouse_member_condition",
      "1 while this member's data needs an operator for this cause. doctor gives the remedy.",
      {"cause"});
  for (const std::string_view cause : kCauses) gauges_.emplace(cause, family.with({cause}));
}

void Participant::start(std::optional<Survey::Copies> copies) {
  survey_.emplace(
      executor_, deps_, std::move(copies), [this] { update(); }, logger_);
  update();
}

void Participant::set_disk_low(bool low) {
  disk_low_ = low;
  if (survey_) update();
}

void Participant::update() {
  CHECK(survey_.has_value());
  Facts facts = survey_->facts();
  facts.disk_low = disk_low_;
  Decision decision = decide(facts);
  const bool certain = decision.participation.mode != replica::Participation::Mode::kFull;
  deps_.replica.pump().participate(std::move(decision.participation));

  const Row before = std::exchange(row_, decision.row);
  if (row_ != before) {
    row_since_ms_ = executor_.now_ms();
    if (row_ == Row::kOutdatedCopy) deps_.replica.end_outdated(survey_->evidence().caller_index);
    if (before == Row::kAbandoned && row_ > before) {
      LOG_WARN(logger_, "this member votes again; move the data of the forced member aside");
    }
  }
  publish(conditions_of(row_, {deps_.options, deps_.replica.progress(), survey_->evidence(),
                               deps_.peers.history_report()}),
          certain);
}

void Participant::publish(std::vector<etcd::Condition> conditions, bool certain) {
  const uint64_t now_ms = executor_.now_ms();
  const bool stopped = !conditions.empty() && conditions.front().stops_member;
  obstacle_ = stopped ? conditions.front().text() : "";
  const auto election_ms = static_cast<uint64_t>(deps_.options.election_timeout.count());
  if (stopped && !certain && now_ms < row_since_ms_ + kExplainAfter * election_ms) {
    conditions.erase(conditions.begin());
  }
  for (const etcd::Condition& condition : conditions) {
    const std::string_view headline = headline_of(condition.cause);
    if (headline.empty() || now_ms < next_log_ms_[condition.cause]) continue;
    next_log_ms_[condition.cause] = now_ms + kConflictReportMs;
    if (condition.stops_member) {
      LOG_ERROR(logger_, headline, {"cause", condition.cause}, {"reason", condition.text()});
    } else {
      LOG_WARN(logger_, headline, {"cause", condition.cause}, {"reason", condition.text()});
    }
  }
  for (auto& [cause, gauge] : gauges_) {
    gauge.set(std::ranges::count(conditions, cause, &etcd::Condition::cause) > 0);
  }
  deps_.replica.set_conditions(std::move(conditions));
}

}  // namespace gatehouse::history
