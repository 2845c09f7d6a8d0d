#include "member/autopilot/control.h"

#include <algorithm>
#include <set>
#include <tuple>

#include "common/codec/crc32c.h"

namespace gatehouse::autopilot {

namespace {

// Within the window. A larger cluster may replace any minority.
constexpr size_t kMaxReplacedMembers = 2;
constexpr size_t kMaxReplacements = 5;
constexpr int kStoredReplacements = 16;

std::string checksum_line(std::string_view message) {
  return std::to_string(codec::crc32c(message, 0)) + '\n';
}

}  // namespace

Control merged(const Control& a, const Control& b) {
  Control out;
  out.set_epoch(std::max(a.epoch(), b.epoch()));
  std::vector<Control::Replacement> all;
  for (const Control* each : {&a, &b}) {
    if (each->epoch() != out.epoch()) continue;
    out.set_paused(out.paused() || each->paused());
    out.set_limit_reached(out.limit_reached() || each->limit_reached());
    all.insert(all.end(), each->replacements().begin(), each->replacements().end());
  }
  std::ranges::sort(all, std::greater(), [](const Control::Replacement& each) {
    return std::tuple(each.unix_ms(), each.former_id(), each.member());
  });
  for (const Control::Replacement& each : all) {
    if (out.replacements_size() == kStoredReplacements) break;
    if (!has_replacement(out, each.former_id())) *out.add_replacements() = each;
  }
  return out;
}

bool includes(const Control& whole, const Control& part) {
  return merged(whole, part).SerializeAsString() == merged(whole, whole).SerializeAsString();
}

Control with_replacement(const Control& control, uint64_t former_id, const std::string& member,
                         uint64_t unix_ms) {
  // It must be the newest even if the clock went back, or it might not be kept.
  for (const auto& each : control.replacements()) unix_ms = std::max(unix_ms, each.unix_ms() + 1);
  Control out = control;
  Control::Replacement& added = *out.add_replacements();
  added.set_former_id(former_id);
  added.set_member(member);
  added.set_unix_ms(unix_ms);
  return merged(control, out);
}

bool has_replacement(const Control& control, uint64_t former_id) {
  return std::ranges::any_of(control.replacements(),
                             [&](const auto& each) { return each.former_id() == former_id; });
}

std::vector<Control::Replacement> recent_replacements(const Control& control, uint64_t unix_ms) {
  std::vector<Control::Replacement> recent;
  for (const auto& each : control.replacements()) {
    if (each.unix_ms() + kReplacementWindowMs > unix_ms) recent.push_back(each);
  }
  return recent;
}

bool may_replace(const Control& control, const std::string& member, size_t voters,
                 uint64_t unix_ms) {
  const std::vector<Control::Replacement> recent = recent_replacements(control, unix_ms);
  std::set<std::string> members{member};
  for (const auto& each : recent) members.insert(each.member());
  return !control.limit_reached() && recent.size() < kMaxReplacements &&
         members.size() <= std::max(kMaxReplacedMembers, (voters - 1) / 2);
}

std::string encode_control(const Control& control) {
  const std::string message = control.SerializeAsString();
  return checksum_line(message) + message;
}

std::optional<Control> decode_control(std::string_view bytes) {
  const std::string message(bytes.substr(bytes.find('\n') + 1));
  Control control;
  if (!bytes.starts_with(checksum_line(message)) || !control.ParseFromString(message)) return {};
  return control;
}

}  // namespace gatehouse::autopilot
