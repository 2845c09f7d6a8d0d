#include "member/backup/s3/profile.h"

#include <algorithm>
#include <sstream>

#include "common/base/ascii.h"
#include "common/base/saved_text.h"
#include "common/base/trim.h"
#include "common/codec/json_value.h"
#include "common/env/whole_file.h"
#include "member/backup/clock.h"

namespace gatehouse::backup {
namespace {

constexpr size_t kMaxProfileFileBytes = size_t{1} << 20;

std::string_view bare_profile_value(std::string_view value) {
  if (value.starts_with('"') || value.starts_with('\'')) {
    const size_t close = value.find(value.front(), 1);
    if (close != std::string_view::npos) {
      const std::string_view rest = trim(value.substr(close + 1));
      if (rest.empty() || rest.find_first_of("#;") == 0) return value.substr(1, close - 1);
    }
  }
  for (const char* comment : {" #", " ;", "\t#", "\t;"})
    value = value.substr(0, value.find(comment));
  return trim(value);
}

std::string profile_section_name(std::string_view line) {
  const std::string_view name = trim(line.substr(1, line.find(']') - 1));
  const size_t space = name.find_first_of(" \t");
  if (space == std::string_view::npos || name.substr(0, space) != "profile")
    return std::string(name);
  return config_section(std::string(bare_profile_value(trim(name.substr(space)))));
}

}  // namespace

AwsProfile parse_aws_profile(std::string_view contents, std::string_view section) {
  std::string text = with_unix_line_ends(contents);
  std::istringstream lines(text);
  AwsProfile profile;
  bool selected = false;
  std::string parent;  // "s3." below the line "s3 ="
  size_t parent_indent = 0;
  while (std::getline(lines, text)) {
    const std::string_view line = trim(text);
    if (line.starts_with('[')) {
      selected = profile_section_name(line) == section;
      parent.clear();
    }
    const size_t separator = line.find_first_of("=:");
    if (!selected || separator == std::string_view::npos || line.find_first_of("#;[") == 0)
      continue;
    const size_t indent = text.find_first_not_of(" \t");
    if (indent <= parent_indent) parent.clear();
    const std::string name = parent + ascii::lower(trim(line.substr(0, separator)));
    std::string_view value = trim(line.substr(separator + 1));
    if (name != "credential_process") value = bare_profile_value(value);
    if (!value.empty()) {
      profile[name] = value;
    } else if (parent.empty()) {
      profile.erase(name);
      parent = name + ".";
      parent_indent = indent;
    }
  }
  return profile;
}

Result<AwsProfile> read_aws_profile(const std::string& path, const std::string& section) {
  const Result<env::WholeFile> file = env::read_whole_file(path, kMaxProfileFileBytes);
  GATEHOUSE_RETURN_IF_ERROR(file.status());
  const Result<std::string> text = decode_saved_text(file->bytes);
  if (!text.ok()) return text.status().with_context(path);
  AwsProfile profile = parse_aws_profile(*text, section);
  if (profile.empty()) return not_found(path + " has no settings under [" + section + "]");
  return profile;
}

std::string config_section(const std::string& profile) {
  return profile == "default" ? profile : "profile " + profile;
}

Result<std::vector<std::string>> split_credential_process(std::string_view line) {
  std::vector<std::string> words;
  bool in_word = false;
  char quote = 0;
  for (size_t at = 0; at < line.size(); ++at) {
    const char c = line[at];
    if (quote == 0 && (c == ' ' || c == '\t')) {
      in_word = false;
      continue;
    }
    if (!in_word && (c == '#' || c == ';')) break;
    if (!std::exchange(in_word, true)) words.emplace_back();
    const char next = at + 1 < line.size() ? line[at + 1] : '\0';
    const bool escapable = quote == 0 ? next != 0 : quote == '"' && (next == '"' || next == '\\');
    if (c == '\\' && escapable) {
      words.back() += line[++at];
    } else if (quote == 0 && (c == '"' || c == '\'')) {
      quote = c;
    } else if (c == quote) {
      quote = 0;
    } else {
      words.back() += c;
    }
  }
  if (quote != 0) return invalid_argument("a quote is not closed");
  if (words.empty()) return invalid_argument("no program is named");
  return words;
}

Result<S3Credentials> parse_process_output(std::string_view json) {
  const Result<codec::JsonValue> object = codec::JsonValue::parse_object(std::string(json));
  if (!object.ok()) return invalid_argument("the output is not a JSON object");
  const codec::JsonValue& fields = *object;
  if (fields["Version"].number() != 1)
    return invalid_argument("the output must contain \"Version\": 1");
  S3Credentials credentials{fields["AccessKeyId"].text(), fields["SecretAccessKey"].text(),
                            fields["SessionToken"].text()};
  if (const std::string expiration = fields["Expiration"].text(); !expiration.empty()) {
    const std::optional<uint64_t> expires_ms = parse_time(expiration);
    if (!expires_ms)
      return invalid_argument("\"Expiration\" must be an RFC 3339 time with a time zone");
    credentials.expires_ms = *expires_ms;
  }
  return credentials;
}

}  // namespace gatehouse::backup
