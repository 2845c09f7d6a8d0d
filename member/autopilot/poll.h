// Poll: sends one autopilot request to several peers at once and collects the answers.
//
// Thread: that of its executor.
#pragma once

#include <cstdint>
#include <vector>

#include "member/transport/fan_out.h"
#include "proto/autopilot.pb.h"

namespace gatehouse::autopilot {

class Poll {
 public:
  using Target = transport::FanOut::Target;
  struct Answer {
    Target target;
    Status status;
    // The peer has no autopilot. Request::list_members is then answered from etcd's /members.
    bool unmanaged = false;
    uint64_t cluster_id = 0;
    autopilotpb::Response response;
  };
  using Done = UniqueFunction<void(std::vector<Answer>)>;

  Poll(env::Executor& executor, transport::ConnectionPool& pool, uint64_t timeout_ms);

  // `done` runs as that of FanOut::ask() does.
  void start(std::vector<Target> targets, const autopilotpb::Request& request, Done done);

 private:
  const uint64_t timeout_ms_;
  transport::FanOut fan_out_;
};

}  // namespace gatehouse::autopilot
