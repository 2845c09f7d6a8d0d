#include "tests/sim/system/watch_contract.h"

#include <algorithm>

namespace gatehouse::system_sim {

std::optional<std::string> watch_violation(const Epoch& history, std::string_view prefix,
                                           int64_t revision,
                                           const etcdserverpb::WatchResponse& response) {
  const auto first_after = [&](int64_t last) {
    return history.find(prefix, history.position_after(last));
  };
  size_t next = first_after(revision);
  for (const auto& event : response.events()) {
    const bool deleted = event.type() == mvccpb::Event::DELETE;
    const Change* const due = next < history.changes.size() ? &history.changes[next] : nullptr;
    if (due == nullptr || due->revision != event.kv().mod_revision() ||
        due->key != event.kv().key() ||
        due->record != (deleted ? "" : event.kv().SerializeAsString())) {
      return "after revision " + std::to_string(revision) + " it received " + event.kv().key() +
             " at revision " + std::to_string(event.kv().mod_revision());
    }
    revision = due->revision;
    next = history.find(prefix, next + 1);
  }
  if (first_after(revision) != next) {
    return "a response ends within revision " + std::to_string(revision);
  }

  const int64_t header = response.header().revision();
  const size_t resumed = first_after(header);
  if (resumed == next) return std::nullopt;
  return std::string("resuming after ") +
         (response.events().empty() ? "a notification" : "the header of events") +
         (resumed > next ? " loses" : " repeats") + " revision " +
         std::to_string(history.changes[std::min(resumed, next)].revision) + " (header " +
         std::to_string(header) + ", received up to " + std::to_string(revision) + ")";
}

}  // namespace gatehouse::system_sim
