#include "proxy/host/declarations/template_declaration.h"

#include <filesystem>
#include <optional>

#include "common/base/ascii.h"
#include "proxy/host/declarations/fields.h"
#include "proxy/host/dns/name.h"

namespace gatehouse::agent {
namespace {

std::optional<uint32_t> parse_mode(const std::string& text) {
  const auto mode = ascii::parse_integer<uint32_t>(text, 8);
  // The proxy reads the file to see whether it has the text already.
  if (!mode || *mode > 0777 || (*mode & 0400) == 0) return std::nullopt;
  return mode;
}

// Whether the group or others have a permission that the owner lacks.
bool exceeds_owner(uint32_t mode) { return ((mode >> 3 | mode) & ~(mode >> 6) & 7) != 0; }

bool is_usual_mode(uint32_t mode) { return !exceeds_owner(mode) && (mode & ~(mode >> 3) & 7) == 0; }

// JSON has no octal numbers, so generators write 0640 as 416. As octal, that is world-writable.
Status check_mode(const config::Value& value) {
  const auto& text = std::get<std::string>(value);
  const std::optional<uint32_t> octal = parse_mode(text);
  const uint32_t decimal = ascii::parse_integer<uint32_t>(text).value_or(0);
  if (text.starts_with('0') || decimal < 0400 || decimal > 0777) {
    return octal ? Status() : invalid_argument("must be octal, from 0400 to 0777");
  }
  if (octal && !exceeds_owner(*octal) && (is_usual_mode(*octal) || !is_usual_mode(decimal))) {
    return Status();
  }
  std::string spelling = "0";
  for (const int shift : {6, 3, 0}) spelling += std::to_string(decimal >> shift & 7);
  return invalid_argument("must be octal, but looks decimal; write \"" + spelling +
                          "\", with the quotes");
}

Status check_wait(const config::Value& value) {
  return std::get<std::chrono::nanoseconds>(value).count() == 0 ? Status() : check_pause(value);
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
      {.name = "raw-prefixes", .type = Type::kBool, .default_text = "false"},
      {.name = "check", .type = Type::kList, .validate = check_command},
      {.name = "reload", .type = Type::kList, .validate = check_command},
      {.name = "interval", .type = Type::kDuration, .default_text = "1s", .validate = check_pause},
      {.name = "timeout", .type = Type::kDuration, .default_text = "30s", .validate = check_pause},
      {.name = "wait", .type = Type::kDuration, .validate = check_wait},
      {.name = "max-wait", .type = Type::kDuration, .validate = check_pause},
      {.name = "min-instances", .type = Type::kUint32},
      {.name = "min-keys", .type = Type::kUint32},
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
      .raw_prefixes = entry.boolean("raw-prefixes"),
      .wait_ms = whole_ms(entry.duration("wait")),
      .max_wait_ms = whole_ms(entry.duration("max-wait")),
      .min_instances = entry.uint32("min-instances"),
      .min_keys = entry.uint32("min-keys")};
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
  if (declared.services.empty() && declared.min_instances > 0) {
    return invalid_argument("min-instances requires services");
  }
  if (declared.keys.empty() && declared.min_keys > 0) {
    return invalid_argument("min-keys requires keys");
  }
  if (declared.max_wait_ms == 0) {
    declared.max_wait_ms = 4 * declared.wait_ms;
  } else if (declared.wait_ms == 0 || declared.max_wait_ms < declared.wait_ms) {
    return invalid_argument("max-wait requires wait, and must not be shorter than it");
  }
  return declared;
}

}  // namespace gatehouse::agent
