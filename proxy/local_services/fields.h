// Rules for the fields that declarations of services and of templates have in common. A message
// says what the value must be; the caller names the field.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>
#include <string_view>

#include "common/base/status.h"
#include "common/config/config.h"

namespace gatehouse::local_services {

// One label of a domain name. Neither a separator of keys nor a wildcard of DNS gets through.
Status check_label(std::string_view text);
// Labels with dots in between.
Status check_service_name(std::string_view text);
// A host's name as a label: "web1" of "Web1.example.com".
std::string host_label(const std::string& host_name);

// For config::Option::validate.
Status check_pause(const config::Value& value);
Status check_command(const config::Value& value);

uint64_t whole_ms(std::chrono::nanoseconds duration);

}  // namespace gatehouse::local_services
