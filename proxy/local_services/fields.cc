#include "proxy/local_services/fields.h"

#include <algorithm>

#include "proxy/dns/name.h"

namespace gatehouse::local_services {
namespace {

constexpr size_t kMaxLabelBytes = dns::Name::kMaxLabelBytes;
constexpr size_t kMaxNameBytes = 128;  // leaves room for the domain

bool fits_label(char c) {
  return (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') || c == '-' || c == '_';
}

}  // namespace

Status check_label(std::string_view text) {
  const std::string label = dns::fold(text);
  const bool fits = !label.empty() && label.size() <= kMaxLabelBytes && label != "any" &&
                    std::all_of(label.begin(), label.end(), fits_label);
  if (fits) return Status();
  return invalid_argument("must be of letters, digits, '-' and '_', " +
                          std::to_string(kMaxLabelBytes) + " at most, and not \"any\"");
}

Status check_service_name(std::string_view text) {
  if (text.size() > kMaxNameBytes) {
    return invalid_argument("is longer than " + std::to_string(kMaxNameBytes) + " bytes");
  }
  while (true) {
    const size_t dot = text.find('.');
    GATEHOUSE_RETURN_IF_ERROR(check_label(text.substr(0, dot)));
    if (dot == std::string_view::npos) return Status();
    text.remove_prefix(dot + 1);
  }
}

std::string host_label(const std::string& host_name) {
  std::string label = dns::fold(host_name.substr(0, std::min(host_name.find('.'), kMaxLabelBytes)));
  for (char& c : label) c = fits_label(c) ? c : '-';
  return label.empty() || label == "any" ? "host" : label;
}

// An integer in a file is nanoseconds: for "interval: 5" the message names the missing unit.
Status check_pause(const config::Value& value) {
  const auto given = std::get<std::chrono::nanoseconds>(value);
  if (given >= std::chrono::milliseconds(100) && given <= std::chrono::hours(1)) return Status();
  return invalid_argument("must be from 100ms to 1h, with a unit");
}

Status check_command(const config::Value& value) {
  const auto& words = std::get<std::vector<std::string>>(value);
  if (!words.empty() && !words.front().empty() && words.front().find(' ') == std::string::npos) {
    return Status();
  }
  return invalid_argument("must be a list, [program, argument, ...]: no shell splits it");
}

uint64_t whole_ms(std::chrono::nanoseconds duration) {
  return static_cast<uint64_t>(std::chrono::ceil<std::chrono::milliseconds>(duration).count());
}

}  // namespace gatehouse::local_services
