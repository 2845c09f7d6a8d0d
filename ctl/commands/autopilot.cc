#include "ctl/commands/autopilot.h"

#include <chrono>
#include <string>
#include <utility>

#include "common/base/hex.h"
#include "common/codec/json_writer.h"
#include "ctl/cli/invocation.h"
#include "etcd/usage/report.h"
#include "proto/autopilot_service.pb.h"

namespace gatehouse::ctl {
namespace {

using gatehousepb::AutopilotStatus;

std::string age_text(uint64_t unix_ms) {
  const auto age =
      std::chrono::system_clock::now().time_since_epoch() - std::chrono::milliseconds(unix_ms);
  return std::to_string(std::chrono::duration_cast<std::chrono::minutes>(age).count()) + " min ago";
}

void print_autopilot(Output& out, const AutopilotStatus& status) {
  std::string state = status.limit_reached() ? "replacements stopped" : "active";
  if (status.paused()) state = "paused";
  if (!status.confirmed()) state += " (not confirmed by a majority)";
  out.line("Autopilot: " + state);
  if (!status.waiting().empty()) out.line("Waiting: " + status.waiting());
  out.line("Recent replacements: " + std::to_string(status.replacements_size()));
  for (const auto& each : status.replacements()) {
    out.line("  " + usage::printable(each.member()) + ", formerly " + to_hex(each.former_id()) +
             ", " + age_text(each.unix_ms()));
  }
  out.line("Members:");
  for (const auto& each : status.members()) {
    out.line("  " + usage::printable(each.name()) + " (" + to_hex(each.id()) +
             "): " + each.state());
  }
}

std::string autopilot_json(const AutopilotStatus& status) {
  codec::JsonWriter json;
  json.begin_object().field("confirmed", status.confirmed()).field("paused", status.paused());
  json.field("limit_reached", status.limit_reached()).field("waiting", status.waiting());
  json.key("replacements").begin_array();
  for (const auto& each : status.replacements()) {
    json.begin_object().field("member", each.member()).field("former_id", to_hex(each.former_id()));
    json.field("unix_ms", each.unix_ms()).end_object();
  }
  json.end_array().key("members").begin_array();
  for (const auto& each : status.members()) {
    json.begin_object().field("name", each.name()).field("id", to_hex(each.id()));
    json.field("state", each.state()).end_object();
  }
  return json.end_array().end_object().take();
}

Exit call_autopilot(Invocation& in, const char* path) {
  // Before anything is changed.
  if (in.out.format == Format::kFields || in.out.format == Format::kTable) {
    return unsupported(in.out.format);
  }
  CTL_RETURN_IF_FAILED(in.connect());
  const Method<gatehousepb::AutopilotRequest, AutopilotStatus> method{path};
  AutopilotStatus response;
  Status status = in.client().call(method, {}, &response);
  if (status.code() == StatusCode::kUnimplemented) {
    return {kExitError,
            "autopilot commands are not supported by etcd; set --endpoints to a Gatehouse member"};
  }
  CTL_RETURN_IF_ERROR(std::move(status));
  return emit(in.out, response,
              {.simple = [&](Output& out) { print_autopilot(out, response); },
               .json = [&] { return autopilot_json(response); }});
}

}  // namespace

Command autopilot_command() {
  return {
      .name = "autopilot",
      .arguments = "<subcommand>",
      .summary = "Shows, pauses and resumes automatic repairs",
      .commands = {
          {.name = "pause",
           .summary = "Stops automatic repairs until they are resumed",
           .details = "Stops automatic repairs in the whole cluster. An action that has begun "
                      "is completed. The pause survives restarts. Requires the root role.",
           .run = [](Invocation& in) { return call_autopilot(in, "/gatehousepb.Autopilot/Pause"); },
           .word_count = 0},
          {.name = "resume",
           .summary = "Ends a pause and resets the count of recent replacements",
           .details = "Ends a pause and resets the count of recent replacements. Members that "
                      "are waiting for a replacement are then replaced. Requires the root role.",
           .run =
               [](Invocation& in) { return call_autopilot(in, "/gatehousepb.Autopilot/Resume"); },
           .word_count = 0},
          {.name = "status",
           .summary = "Shows the autopilot's state, recent replacements and members",
           .run =
               [](Invocation& in) { return call_autopilot(in, "/gatehousepb.Autopilot/Status"); },
           .word_count = 0},
      }};
}

}  // namespace gatehouse::ctl
