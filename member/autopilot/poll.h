// Poll: sends one autopilot request to several peers at once and collects the answers.
//
// Thread: that of its executor.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "member/transport/fetch.h"
#include "proto/autopilot.pb.h"

namespace gatehouse::autopilot {

class Poll {
 public:
  struct Target {
    std::vector<std::string> urls;  // tried in order
    transport::Addressee addressee = {};
  };
  struct Answer {
    Target target;
    Status status;
    // The peer has no autopilot. Request::list_members is then answered from etcd's /members.
    bool unmanaged = false;
    uint64_t cluster_id = 0;
    autopilotpb::Response response;
  };
  using Done = UniqueFunction<void(std::vector<Answer>)>;

  Poll(env::Executor& executor, net::Dialer& dialer, uint64_t timeout_ms);

  // One at a time. `done` runs in a later turn with the answers in the order of `targets`, unless
  // the Poll is destroyed first. It may start the next poll or destroy this one.
  void start(std::vector<Target> targets, const autopilotpb::Request& request, Done done);

 private:
  void on_response(size_t index, const Result<transport::Fetched>& fetched, bool list_members);
  void finish(size_t index, Status status);

  env::Executor& executor_;
  net::Dialer& dialer_;
  const uint64_t timeout_ms_;
  std::vector<Answer> answers_;
  std::vector<std::unique_ptr<transport::Fetch>> fetches_;
  size_t pending_ = 0;
  Done done_;
  env::Timer done_timer_;
};

}  // namespace gatehouse::autopilot
