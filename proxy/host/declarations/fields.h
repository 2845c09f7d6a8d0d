// Rules for the fields that declarations of services and of templates have in common. A message
// says what the value must be; the caller names the field.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>
#include <string_view>

#include "common/base/status.h"
#include "common/config/config.h"

namespace gatehouse::agent {

// One label of a domain name. Neither a separator of keys nor a wildcard of DNS gets through.
Status check_label(std::string_view text);
// Labels with dots in between.
Status check_service_name(std::string_view text);
// An IP address or a host name that clients can connect to.
Status check_host(const std::string& text);
// A host's name as a label: "web1" of "Web1.example.com".
std::string host_label(const std::string& host_name);

// For config::Option::validate.
Status check_pause(const config::Value& value);
Status check_command(const config::Value& value);
Status check_file_path(const config::Value& value);
Status check_host_field(const config::Value& value);
Status check_short_text(const config::Value& value);
template <uint64_t kMin, uint64_t kMax>
Status check_number(const config::Value& value) {
  const uint64_t given = std::get<uint64_t>(value);
  if (given >= kMin && given <= kMax) return Status();
  return invalid_argument("must be from " + std::to_string(kMin) + " to " + std::to_string(kMax));
}

// The error for a feature that would lend the proxy's privileges to whoever declares it.
Status needs_root(const std::string& what);

uint64_t whole_ms(std::chrono::nanoseconds duration);

// The domain is appended to the name of a service, so the name must not have it already.
Status check_without_domain(const std::string& name, const std::string& domain);

}  // namespace gatehouse::agent
