#include "proxy/local_services/template_declaration.h"

#include <filesystem>
#include <optional>

#include "common/base/ascii.h"
#include "proxy/dns/name.h"
#include "proxy/local_services/fields.h"

namespace gatehouse::local_services {
namespace {

std::optional<uint32_t> parse_mode(const std::string& text) {
  const auto mode = ascii::parse_integer<uint32_t>(text, 8);
  // The proxy reads the file to see whether it has the text already.
  if (!mode || *mode > 0777 || (*mode & 0400) == 0) return std::nullopt;
  return mode;
}

Status check_mode(const config::Value& value) {
  if (parse_mode(std::get<std::string>(value))) return Status();
  return invalid_argument("must be octal, from 0400 to 0777");
}

Status check_service_names(const config::Value& value) {
  for (const std::string& name : std::get<std::vector<std::string>>(value)) {
    if (name == kAllServices) continue;
    GATEHOUSE_RETURN_IF_ERROR(check_service_name(name).with_context(name));
  }
  return Status();
}

}  // namespace

std::vector<config::Option> template_fields() {
  using config::Type;
  return {
      {.name = "source", .type = Type::kString, .validate = check_file_path},
      {.name = "destination", .type = Type::kString, .validate = check_file_path},
      {.name = "mode", .type = Type::kString, .validate = check_mode},
      {.name = "services", .type = Type::kList, .validate = check_service_names},
      {.name = "tags", .type = Type::kList},
      {.name = "keys", .type = Type::kList, .verbatim = true},
      {.name = "strict", .type = Type::kBool, .default_text = "false"},
      {.name = "raw-prefixes", .type = Type::kBool, .default_text = "false"},
      {.name = "check", .type = Type::kList, .validate = check_command},
      {.name = "reload", .type = Type::kList, .validate = check_command},
      {.name = "interval", .type = Type::kDuration, .default_text = "1s", .validate = check_pause},
      {.name = "timeout", .type = Type::kDuration, .default_text = "30s", .validate = check_pause},
  };
}

Result<TemplateDeclaration> template_of(const config::Settings& entry) {
  TemplateDeclaration declared{
      .source = std::filesystem::path(entry.string("source")).lexically_normal(),
      .destination = std::filesystem::path(entry.string("destination")).lexically_normal(),
      .mode = parse_mode(entry.string("mode")),
      .services = entry.list("services"),
      .tags = entry.list("tags"),
      .keys = entry.list("keys"),
      .check = entry.list("check"),
      .reload = entry.list("reload"),
      .interval_ms = whole_ms(entry.duration("interval")),
      .timeout_ms = whole_ms(entry.duration("timeout")),
      .strict = entry.boolean("strict"),
      .raw_prefixes = entry.boolean("raw-prefixes")};
  for (std::string& name : declared.services) name = dns::fold(name);
  std::erase(declared.keys, "");
  if (declared.source.empty() || declared.destination.empty()) {
    return invalid_argument("an entry needs a source and a destination");
  }
  if (declared.source == declared.destination) {
    return invalid_argument(declared.source + " is both source and destination");
  }
  if (declared.services.empty() && declared.keys.empty()) {
    return invalid_argument(declared.destination + " needs services or keys to be rendered from");
  }
  if (declared.services.empty() && !declared.tags.empty()) {
    return invalid_argument("tags filter services; add services: [\"*\"] to select from all");
  }
  return declared;
}

}  // namespace gatehouse::local_services
