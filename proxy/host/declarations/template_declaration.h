// TemplateDeclaration: a local file that the proxy renders (proxy/host/templates). It is declared
// beside the services:
//
//   templates:
//     - source: /etc/nginx/web.mustache
//       destination: /etc/nginx/conf.d/web.conf
//       services: [web]
//       reload: [nginx, -s, reload]
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "common/base/result.h"
#include "common/config/config.h"

namespace gatehouse::agent {

// In TemplateDeclaration::services: every service of the domain.
inline constexpr char kAllServices[] = "*";

struct TemplateDeclaration {
  std::string source;  // absolute paths
  std::string destination;
  std::optional<uint32_t> mode;       // empty: that of the existing file, or at most 0640
  std::vector<std::string> services;  // names in lower case
  std::vector<std::string> tags;      // that an instance must have, all of them
  std::vector<std::string> keys;      // prefixes as clients see them; later ones override
  std::vector<std::string> check;     // commands; empty: none
  std::vector<std::string> reload;
  uint64_t interval_ms = 1000;
  uint64_t timeout_ms = 30'000;  // of each command
  bool raw_prefixes = false;     // "/app/db" selects "/app/db2" too
  uint64_t wait_ms = 0;          // without a change, before rendering
  uint64_t max_wait_ms = 0;      // after the first change
  uint32_t min_instances = 0;    // of each service
  uint32_t min_keys = 0;

  friend bool operator==(const TemplateDeclaration&, const TemplateDeclaration&) = default;
};

// The fields of an entry, and what an entry that was read by them declares.
std::vector<config::Option> template_fields();
Result<TemplateDeclaration> template_of(const config::Settings& entry);

}  // namespace gatehouse::agent
