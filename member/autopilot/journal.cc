#include "member/autopilot/journal.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "common/codec/json_writer.h"
#include "member/autopilot/policy.h"

namespace gatehouse::autopilot {

Journal::Journal(metrics::Registry& registry, bool enabled, log::Logger logger)
    : enabled_(enabled),
      logger_(std::move(logger)),
      actions_(registry.counter_family("gatehouse_autopilot_actions_total",
                                       "Autopilot actions that this member has executed.",
                                       {"action", "result"})),
      blocked_(registry.gauge("gatehouse_autopilot_blocked",
                              "1 if a repair needs an operator. The log gives the reason.")),
      paused_(registry.gauge("gatehouse_autopilot_paused",
                             "1 while an operator has paused the autopilot.")),
      limit_reached_(
          registry.gauge("gatehouse_autopilot_replacements_stopped",
                         "1 after too many replacements, until the autopilot is resumed.")),
      replacements_(registry.gauge("gatehouse_autopilot_recent_replacements",
                                   "Replacements in the last 24 hours and since the last resume.")),
      standby_(registry.gauge("gatehouse_autopilot_standby",
                              "1 while this member is on standby because its disk is low.")) {
  registry.gauge("gatehouse_autopilot_enabled", "1 if this member runs with --autopilot.")
      .set(enabled);
  // A series that begins at 1 is invisible to increase().
  using enum Action::Kind;
  for (const Action::Kind kind : {kReplace, kRemove, kAddLearner, kPromote, kCompact, kDefragment,
                                  kRaiseNoSpace, kClearNoSpace, kClearCorrupt, kStopReplacing}) {
    for (const char* result : {"ok", "error"}) actions_.with({action_name(kind), result});
  }
}

void Journal::record(const autopilotpb::Event& event) {
  const bool ok = event.error().empty();
  actions_.with({event.action(), ok ? "ok" : "error"}).add();
  if (!ok) {
    LOG_WARN(logger_, "autopilot action failed", {"action", event.action()},
             {"member", event.member()}, {"error", event.error()});
  }
  const MutexLock lock(mutex_);
  insert(event);
}

void Journal::set_waiting(const std::string& reason) {
  const MutexLock lock(mutex_);
  if (std::exchange(waiting_, reason) == reason) return;
  blocked_.set(!reason.empty());
  if (!reason.empty()) LOG_WARN(logger_, "autopilot cannot act", {"reason", reason});
}

void Journal::show(const Control& control, uint64_t unix_ms, bool standby) {
  paused_.set(control.paused());
  limit_reached_.set(control.limit_reached());
  replacements_.set(static_cast<int>(recent_replacements(control, unix_ms).size()));
  standby_.set(standby);
}

void Journal::insert(const autopilotpb::Event& event) {
  const auto newer = [](const autopilotpb::Event& a, const autopilotpb::Event& b) {
    return std::forward_as_tuple(a.unix_ms(), a.action(), a.member(), a.error()) >
           std::forward_as_tuple(b.unix_ms(), b.action(), b.member(), b.error());
  };
  const auto [first, last] = std::equal_range(events_.begin(), events_.end(), event, newer);
  if (first == last) events_.insert(first, event);
  if (events_.size() > kMaxEvents) events_.pop_back();
}

void Journal::merge(const autopilotpb::MemberReport& report) {
  const MutexLock lock(mutex_);
  for (const autopilotpb::Event& event : report.events()) insert(event);
}

void Journal::fill(autopilotpb::MemberReport& report) const {
  const MutexLock lock(mutex_);
  report.set_waiting(waiting_);
  report.mutable_events()->Assign(events_.begin(), events_.end());
}

std::string Journal::json() const {
  if (!enabled_) return {};
  const MutexLock lock(mutex_);
  codec::JsonWriter json;
  json.begin_object().field("waiting", waiting_).key("actions").begin_array();
  for (const autopilotpb::Event& event : events_) {
    json.begin_object().field("unix_ms", event.unix_ms()).field("action", event.action());
    json.field("member", event.member()).field("reason", event.reason());
    json.field("error", event.error()).end_object();
  }
  return json.end_array().end_object().take();
}

}  // namespace gatehouse::autopilot
