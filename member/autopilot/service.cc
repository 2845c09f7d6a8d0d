#include "member/autopilot/service.h"

#include <memory>

#include "member/api/unary.h"

namespace gatehouse::autopilot {

namespace {

class CommandCall final : public api::Unary {
 public:
  CommandCall(rpc::ServerCall& call, api::Context& context, Command command, const RunCommand& run)
      : Unary(call, context), command_(command), run_(run) {
    require(api::access_of(call.method()));
  }

 private:
  void run() override {
    gatehousepb::AutopilotRequest request;
    if (!parse_or_fail(request)) return;
    // A change needs the current voters and the current permissions.
    command_ == Command::kStatus ? on_readable() : read_index();
  }

  void on_readable() override {
    const Status allowed = context().callers.check(call(), api::access_of(call().method()));
    if (!allowed.ok()) return fail(allowed);
    const auto finish = [this](const Result<gatehousepb::AutopilotStatus>& result) {
      result.ok() ? respond(result->SerializeAsString()) : fail(result.status());
    };
    run_(command_, lifetime().guard_on(call().executor(), finish));
  }

  const Command command_;
  const RunCommand& run_;
};

}  // namespace

void add_service(rpc::Server& server, api::Context& context, const RunCommand& run) {
  const auto add = [&](const char* name, Command command) {
    server.add({"gatehousepb.Autopilot", name}, [&context, &run, command](rpc::ServerCall& call) {
      return std::make_unique<CommandCall>(call, context, command, run);
    });
  };
  add("Status", Command::kStatus);
  add("Pause", Command::kPause);
  add("Resume", Command::kResume);
}

}  // namespace gatehouse::autopilot
