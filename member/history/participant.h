// Participant: carries out decide(). It gives the pump its part, and publishes the reason to the
// log, the metric and replica::Progress.
//
// Thread: the replica's.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "common/metrics/metrics.h"
#include "member/history/survey.h"

namespace gatehouse::history {

class Participant {
 public:
  // The registry outlives it.
  Participant(env::Executor& executor, const Survey::Deps& deps, metrics::Registry& registry,
              log::Logger logger);

  // Before the replica starts. What `copies` refers to must stay until this is destroyed.
  void start(std::optional<Survey::Copies> copies);
  // The member has caught up, or has another leader.
  void on_progress() { survey_ ? survey_->wake() : void(); }

  // The disk is low, and the other voters can commit without this member. Not on the leader.
  void set_disk_low(bool low);
  // Why the member does not serve, with the remedies; or empty.
  const std::string& obstacle() const { return obstacle_; }

 private:
  void update();
  void publish(std::vector<etcd::Condition> conditions, bool certain);

  env::Executor& executor_;
  const Survey::Deps deps_;
  const log::Logger logger_;
  std::map<std::string, metrics::Gauge> gauges_;  // by cause
  std::optional<Survey> survey_;
  bool disk_low_ = false;
  Row row_ = Row::kServing;
  uint64_t row_since_ms_ = 0;
  std::string obstacle_;
  std::map<std::string, uint64_t> next_log_ms_;  // by cause
};

}  // namespace gatehouse::history
