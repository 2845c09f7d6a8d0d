// The autopilot's memory: the pause and the recent replacements, as an autopilotpb.Control.
//
// It is not in the Raft log, because etcd would drop it from its snapshots. Members exchange their
// copies and merge them in any order: the higher epoch wins, and within an epoch facts are only
// added. A change counts once a majority of the voters has stored it, so the coordinator, which
// surveys a majority before each action, always sees it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "proto/autopilot.pb.h"

namespace gatehouse::autopilot {

using autopilotpb::Control;

inline constexpr uint64_t kReplacementWindowMs = uint64_t{24} * 3'600'000;

Control merged(const Control& a, const Control& b);
// Whether merging `part` into `whole` would change nothing.
bool includes(const Control& whole, const Control& part);

Control with_replacement(const Control& control, uint64_t former_id, const std::string& member,
                         uint64_t unix_ms);
bool has_replacement(const Control& control, uint64_t former_id);
std::vector<Control::Replacement> recent_replacements(const Control& control, uint64_t unix_ms);
// Whether one more replacement of the member with this name is within the limit.
bool may_replace(const Control& control, const std::string& member, size_t voters,
                 uint64_t unix_ms);

// The file: the message's CRC-32C in decimal, a newline, and the message.
std::string encode_control(const Control& control);
std::optional<Control> decode_control(std::string_view bytes);

}  // namespace gatehouse::autopilot
