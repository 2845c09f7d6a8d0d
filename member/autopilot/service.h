// A member's side of proto/autopilot_service.proto.
#pragma once

#include <functional>

#include "member/api/context.h"
#include "member/autopilot/commands.h"

namespace gatehouse::autopilot {

// Called on the server's thread; may answer on any.
using RunCommand = std::function<void(Command, Commands::Done)>;

// `run` outlives the server.
void add_service(rpc::Server& server, api::Context& context, const RunCommand& run);

}  // namespace gatehouse::autopilot
