#include "proxy/host/declarations/declaration.h"

#include <fmt/format.h>

#include <algorithm>
#include <cctype>
#include <set>
#include <sstream>
#include <utility>

#include "common/base/duration.h"
#include "common/base/saved_text.h"
#include "common/base/utf8.h"
#include "common/config/config.h"
#include "etcd/services/live_record.h"
#include "proxy/host/declarations/record.h"
#include "proxy/host/dns/name.h"

namespace gatehouse::agent {

namespace {

using config::Settings;
using config::Type;
using config::Value;

Status service_name(const Value& value) { return check_service_name(std::get<std::string>(value)); }

Status instance_name(const Value& value) { return check_label(std::get<std::string>(value)); }

// Of "30" or "30s"; 0 if it is invalid.
uint32_t ttl_seconds(const std::string& text) {
  const bool bare = text.find_first_not_of("0123456789") == std::string::npos;
  const Result<std::chrono::nanoseconds> given = parse_duration(bare ? text + 's' : text);
  if (!given.ok() || *given < std::chrono::seconds(1) || *given > std::chrono::hours(24)) return 0;
  return static_cast<uint32_t>(std::chrono::floor<std::chrono::seconds>(*given).count());
}

Status ttl(const Value& value) {
  if (ttl_seconds(std::get<std::string>(value)) != 0) return Status();
  return invalid_argument("must be from 1 to 86400 seconds, as a number or a duration such as 30s");
}

// The file's reader presents a mapping as a list of "key: value".
Result<std::map<std::string, std::string>> parse_meta(const std::vector<std::string>& pairs) {
  constexpr size_t kMaxMetaBytes = 8192;
  const auto fits = [](unsigned char c) { return std::isalnum(c) != 0 || c == '_'; };
  std::map<std::string, std::string> meta;
  size_t bytes = 0;
  for (const std::string& pair : pairs) {
    bytes += pair.size();
    if (bytes > kMaxMetaBytes) return invalid_argument("is larger than 8 KiB");
    const size_t colon = pair.find(": ");
    if (colon == std::string::npos) return invalid_argument("expected a mapping, {version: 2.1}");
    const std::string key = pair.substr(0, colon);
    if (key.empty() || (key[0] >= '0' && key[0] <= '9') ||
        !std::all_of(key.begin(), key.end(), fits)) {
      return invalid_argument("the key \"" + key +
                              "\" must be letters, digits and '_', and not begin with a digit");
    }
    if (!meta.emplace(key, pair.substr(colon + 2)).second) {
      return invalid_argument("the key \"" + key + "\" is given twice");
    }
  }
  return meta;
}

Status check_meta(const Value& value) {
  return parse_meta(std::get<std::vector<std::string>>(value)).status();
}

Status check_removal_time(const Value& value) {
  if (std::get<std::chrono::nanoseconds>(value) >= std::chrono::seconds(1)) return Status();
  return invalid_argument("must be at least 1s, with a unit");
}

Status check_keep_time(const Value& value) {
  const auto given = std::get<std::chrono::nanoseconds>(value);
  const std::chrono::seconds longest(etcd::LiveRecord::kMaxKeepS);
  if (given >= std::chrono::seconds(1) && given <= longest) return Status();
  return invalid_argument("must be from 1s to 24h, with a unit");
}

// Prometheus gets an instance's tags joined with commas. Saved declarations are exempt, because
// earlier releases accepted any tag.
Status check_declared_tags(const Settings& entry, bool saved) {
  for (const std::string& tag : entry.list("tags")) {
    if (saved || !tag.contains(',')) continue;
    return invalid_argument(
        fmt::format("tags: \"{}\" contains a comma; list each tag separately", tag));
  }
  return Status();
}

std::vector<config::Option> service_fields() {
  std::vector<config::Option> fields = {
      {.name = "name", .type = Type::kString, .validate = service_name},
      {.name = "instance", .type = Type::kString, .validate = instance_name},
      {.name = "address", .type = Type::kString, .validate = check_host_field},
      {.name = "port", .type = Type::kUint32, .validate = check_number<1, UINT16_MAX>},
      {.name = "priority",
       .type = Type::kUint32,
       .default_text = "10",
       .validate = check_number<1, UINT16_MAX>},
      {.name = "weight",
       .type = Type::kUint32,
       .default_text = "100",
       .validate = check_number<1, UINT16_MAX>},
      {.name = "ttl", .type = Type::kString, .default_text = "5", .validate = ttl},
      {.name = "text", .type = Type::kString, .validate = check_short_text},
      {.name = "tags", .type = Type::kList},
      {.name = "meta", .type = Type::kList, .validate = check_meta, .verbatim = true},
      {.name = "remove-after", .type = Type::kDuration, .validate = check_removal_time},
      {.name = "keep-if-lost", .type = Type::kDuration, .validate = check_keep_time},
      {.name = "check", .default_text = "tcp", .validate = check_single_word},
  };
  for (config::Option& field : check_fields("check.")) fields.push_back(std::move(field));
  return fields;
}

config::Items check_list() { return {.key = "checks", .options = check_fields("")}; }

Result<Declaration> declaration_of(const Settings& entry, const std::string& host_name,
                                   bool of_root) {
  Declaration service;
  service.name = dns::fold(entry.string("name"));
  if (service.name.empty()) return invalid_argument("an entry needs a name");
  service.instance = entry.string("instance");
  if (service.instance.empty()) service.instance = host_name;
  if (service.instance.find('.') != std::string::npos) service.owner = dns::fold(host_name);
  service.instance = host_label(service.instance);
  // Other hosts would resolve that name to themselves.
  if (dns::fold(entry.string("address")) != "localhost") service.address = entry.string("address");
  service.port = static_cast<uint16_t>(entry.uint32("port"));
  service.priority = entry.uint32("priority");
  service.weight = entry.uint32("weight");
  service.ttl_s = ttl_seconds(entry.string("ttl"));
  service.text = entry.string("text");
  service.remove_after_ms = whole_ms(entry.duration("remove-after"));
  service.tags = entry.list("tags");
  service.meta = *parse_meta(entry.list("meta"));
  service.keep_s = static_cast<uint32_t>(whole_ms(entry.duration("keep-if-lost")) / 1000);
  if (service.keep_s != 0 && service.port == 0)
    return invalid_argument("keep-if-lost needs a port");
  etcd::LiveRecord record;
  // With the longest address that a host can have.
  const std::string value = record_value(service, "ffff:ffff:ffff:ffff:ffff:ffff:255.255.255.255");
  GATEHOUSE_RETURN_IF_ERROR(etcd::read_live_record(value, record).with_context(service.name));
  Result<std::vector<CheckOptions>> checks = checks_of(entry, of_root);
  if (!checks.ok()) return checks.status();
  service.checks = *std::move(checks);
  for (const CheckOptions& check : service.checks) {
    if (check.connects() && check.port == 0 && service.port == 0) {
      return invalid_argument(service.name + " needs a port, or \"check: none\"");
    }
  }
  return service;
}

// Appends what `declare` makes of each entry below the key, with its place, or else a mistake.
template <typename Entry, typename Declare>
void take_entries(const config::Listed& listed, const std::string& path, const char* key,
                  Declare declare, std::vector<Entry>& entries,
                  std::vector<std::string>& mistakes) {
  // What is wrong with the file as a whole comes once for each key.
  const std::set<std::string> known(mistakes.begin(), mistakes.end());
  for (const std::string& mistake : listed.mistakes) {
    if (!known.contains(mistake)) mistakes.push_back(mistake);
  }
  for (const Settings& entry : listed.items) {
    std::string place = entry.first_line();
    if (place.empty()) place = path;
    auto declared = declare(entry);
    if (declared.ok()) {
      entries.push_back({*std::move(declared), std::move(place)});
    } else {
      mistakes.push_back(declared.status().with_context(key).with_context(place).message());
    }
  }
}

}  // namespace

Result<Declaration> parse_declaration(const std::string& source, const std::string& text,
                                      const std::string& host_name, bool saved) {
  const config::Schema schema{
      .options = service_fields(), .items = check_list(), .drops_yaml_tags = saved};
  const auto invalid = saved ? config::InvalidFields::kSkip : config::InvalidFields::kRefuse;
  Result<Settings> entry = config::load_text(schema, source, text, invalid);
  if (!entry.ok() && saved) {
    entry = config::load_text(schema, source, migrate_saved_declarations(text), invalid);
  }
  if (!entry.ok()) return entry.status();
  GATEHOUSE_RETURN_IF_ERROR(check_declared_tags(*entry, saved));
  return declaration_of(*entry, host_name, /*of_root=*/false);
}

std::string migrate_saved_declarations(const std::string& stored) {
  constexpr size_t kTabWidth = 8;
  const Result<std::string> decoded = decode_saved_text(stored);
  if (!decoded.ok()) return stored;
  std::istringstream lines(with_unix_line_ends(*decoded));
  std::string text;
  for (std::string line; std::getline(lines, line);) {
    const size_t indentation = std::min(line.find_first_not_of(" \t"), line.size());
    size_t column = 0;
    for (const char c : line.substr(0, indentation)) {
      column += c == '\t' ? kTabWidth - column % kTabWidth : 1;
    }
    text.append(column, ' ');
    if (is_utf8(line)) {
      text.append(line, indentation);
    } else {
      for (const char c : line.substr(indentation)) append_utf8(text, static_cast<uint8_t>(c));
    }
    if (!lines.eof()) text += '\n';
  }
  return text;
}

Result<DeclaredFile> read_declarations(const std::string& path, const std::string& host_name,
                                       bool has_options, bool dry_run) {
  const Result<env::WholeFile> read = env::read_whole_file(path, config::kMaxConfigFileBytes);
  if (!read.ok()) return read.status();
  return parse_declarations(path, *read, host_name, has_options, dry_run);
}

Result<DeclaredFile> parse_declarations(const std::string& path, const env::WholeFile& contents,
                                        const std::string& host_name, bool has_options,
                                        bool dry_run, bool saved) {
  const Result<config::Listed> services = config::load_items(
      {.items = {.key = "services", .options = service_fields(), .nested = {check_list()}},
       .drops_yaml_tags = saved,
       .keys_of_others = {"templates"}},
      path, contents.bytes);
  if (!services.ok()) return services.status();
  std::vector<config::Option> fields = template_fields();
  if (saved) fields.push_back({.name = "strict", .type = Type::kBool});  // up to 0.6.0
  const Result<config::Listed> templates = config::load_items(
      {.items = {.key = "templates", .options = std::move(fields)}, .drops_yaml_tags = saved}, path,
      contents.bytes);
  if (!templates.ok()) return templates.status();

  const bool trusted = contents.only_root_writes || dry_run;
  const auto service = [&](const Settings& entry) -> Result<Declaration> {
    if (entry.is_set("remove-after")) {
      return invalid_argument("remove-after applies only to services that are added at run time");
    }
    GATEHOUSE_RETURN_IF_ERROR(check_declared_tags(entry, saved));
    return declaration_of(entry, host_name, trusted);
  };
  const auto rendered = [&](const Settings& entry) -> Result<TemplateDeclaration> {
    GATEHOUSE_RETURN_IF_ERROR(check_declared_tags(entry, saved));
    return trusted ? template_of(entry) : needs_root("a template");
  };
  DeclaredFile file;
  take_entries(*services, path, "services", service, file.entries, file.mistakes);
  take_entries(*templates, path, "templates", rendered, file.templates, file.mistakes);
  const config::ListKey lists = std::max(services->key, templates->key);
  file.looks_truncated = lists == config::ListKey::kWithoutValue ||
                         (lists == config::ListKey::kAbsent && services->unknown_keys.empty());
  if (!has_options) {
    for (const std::string& place : services->unknown_keys) {
      file.mistakes.push_back(place + ": unknown key; declare services under \"services:\"");
    }
  }
  return file;
}

}  // namespace gatehouse::agent
