// Commands: executes the operator's status, pause and resume.
//
//   read the memory of a majority -> change it -> send it until a majority has stored it
//
// Thread: that of its executor.
#pragma once

#include <cstdint>
#include <functional>
#include <list>
#include <set>

#include "common/base/result.h"
#include "member/autopilot/control_store.h"
#include "member/autopilot/survey.h"
#include "proto/autopilot_service.pb.h"

namespace gatehouse::autopilot {

enum class Command : uint8_t { kStatus, kPause, kResume };

class Commands {
 public:
  using Done = std::function<void(Result<gatehousepb::AutopilotStatus>)>;

  Commands(env::Executor& executor, Survey survey, ControlStore& control);

  // `done` runs in a later turn.
  void run(Command command, Done done);

 private:
  struct Change {
    Control control;
    std::set<uint64_t> silent;  // not asked again, because each round would wait for them
    uint64_t deadline_ms = 0;
    Done done;
  };

  void begin(Command command, const ClusterState& state, const Done& done);
  void spread(const Change& change);
  void retry();

  env::Executor& executor_;
  const Survey survey_;
  ControlStore& control_;
  std::list<Change> unfinished_;
  env::Timer timer_{executor_, [this] { retry(); }};
};

}  // namespace gatehouse::autopilot
