#include "ctl/transfer/key_file.h"

#include "common/base/ascii.h"
#include "common/base/hex.h"
#include "common/codec/base64.h"
#include "ctl/cli/go_text.h"
#include "ctl/transfer/json_records.h"
#include "ctl/transfer/value_text.h"

namespace gatehouse::ctl {
namespace {

constexpr std::string_view kExportFormat = "gatehouse-export";
constexpr int64_t kExportVersion = 1;
constexpr char kAmbiguousArray[] =
    "an array must start with a \"format\" object, or be the output of consul kv export. To import "
    "values as text, put one object on each line, as `jq -c '.[]'` does. If they are base64, add "
    "\"flags\":0 to each object";

// Consumes the fields of a record and remembers the first error.
class RecordFields {
 public:
  explicit RecordFields(JsonRecord& record) : fields_(record.fields) {}

  bool has(const std::string& name) const { return fields_.contains(name); }

  // Consumes the field if it is null, true or false, as given.
  bool is(const std::string& name, std::string_view literal) {
    const auto found = fields_.find(name);
    if (found == fields_.end() || found->second.type != JsonRecord::Type::kLiteral ||
        found->second.text != literal)
      return false;
    fields_.erase(found);
    return true;
  }

  std::string text(const std::string& name) {
    JsonRecord::Field field = take(name);
    require(field.type == JsonRecord::Type::kString, name, "must be a string");
    return std::move(field.text);
  }

  std::string base64(const std::string& name) {
    std::string encoded = text(name);
    std::erase_if(encoded, [](char c) { return c == '\n' || c == '\r'; });
    Result<std::string> decoded = codec::base64_decode(encoded);
    require(decoded.ok(), name, "is not valid base64");
    return decoded.ok() ? *std::move(decoded) : "";
  }

  // Reads what write_bytes_field() wrote.
  std::string bytes(const std::string& name) {
    if (!has(name + "_base64")) return text(name);
    require(!has(name), name, "is given both as text and as base64");
    return base64(name + "_base64");
  }

  template <typename T>
  T integer(const std::string& name, int base = 10) {
    const std::optional<T> number = ascii::parse_integer<T>(take(name).text, base);
    require(number.has_value(), name, base == 16 ? "must be hexadecimal" : "must be an integer");
    return number.value_or(0);
  }

  void ignore(std::initializer_list<const char*> names) {
    for (const char* name : names) fields_.erase(name);
  }

  void require(bool condition, const std::string& name, const char* problem) {
    if (condition || !status_.ok()) return;
    status_ = invalid_argument("the field " + value_excerpt(name, false) + " " + problem);
  }

  // An unknown field may be a misspelling, or a sign of a format that encodes values differently.
  Status finish() {
    if (!fields_.empty()) require(false, fields_.begin()->first, "is unknown");
    return status_;
  }

 private:
  JsonRecord::Field take(const std::string& name) {
    auto node = fields_.extract(name);
    require(!node.empty(), name, "is missing");
    return node.empty() ? JsonRecord::Field() : std::move(node.mapped());
  }

  std::map<std::string, JsonRecord::Field>& fields_;
  Status status_;
};

class KeyFileReader {
 public:
  explicit KeyFileReader(const TakeEntry& take) : take_(take) {}

  Status read(JsonRecord& record) {
    RecordFields fields(record);
    line_ = record.line;
    const bool in_array = record.path == "[]";
    const bool of_export =
        file_.prefix || declared_keys_ || fields.has("format") || fields.has("end");
    if (in_array && (fields.has("flags") || !of_export)) return read_consul_entry(fields);
    if (record.path == ".kvs[]") return read_etcdctl_entry(fields);
    if (record.path == ".header") return {};
    if (!record.path.empty() && !in_array) {
      return invalid_argument("unexpected object at " + value_excerpt(record.path, false) +
                              "; keys and values must be strings");
    }
    if (fields.has("header") || fields.has("kvs")) return read_etcdctl_response(fields);
    if (fields.has("format")) return read_header(fields);
    if (fields.has("end")) return read_trailer(fields);
    FileEntry entry{fields.bytes("key"), fields.bytes("value")};
    if (fields.has("lease"))
      entry.lease = static_cast<int64_t>(fields.integer<uint64_t>("lease", 16));
    return add(fields, std::move(entry));
  }

  Result<KeyFile> finish() {
    if (file_.prefix && !declared_keys_) {
      return error_on_line(
          line_,
          R"(the export is truncated: it has no "end" line. To import the remaining keys, remove its "format" line)");
    }
    if (!file_.prefix) {
      file_.incomplete = R"(it lacks the "format" line in which an export records its prefix)";
    }
    if (declared_keys_ && *declared_keys_ != keys_) {
      file_.incomplete = "it has " + count_of(keys_, "key") + R"(, but its "end" line says )" +
                         std::to_string(*declared_keys_);
      file_.warnings.push_back(file_.incomplete);
    }
    if (limited_) file_.warnings.emplace_back("it was written with --limit, and lacks some keys");
    if (flagged_keys_ > 0) {
      file_.warnings.push_back("the Consul flags of " + count_of(flagged_keys_, "key") +
                               " are not imported");
    }
    return std::move(file_);
  }

 private:
  Status read_header(RecordFields& fields) {
    fields.require(!file_.prefix, "format", "starts a second export; import one at a time");
    fields.require(fields.text("format") == kExportFormat, "format", "names an unknown format");
    fields.require(fields.integer<int64_t>("version") == kExportVersion, "version",
                   "names a version that this release cannot read");
    file_.prefix = fields.bytes("prefix");
    fields.ignore({"revision"});
    return fields.finish();
  }

  Status read_trailer(RecordFields& fields) {
    fields.require(!declared_keys_, "end", "ends a second export; import one at a time");
    fields.require(fields.is("end", "true"), "end", "must be true");
    declared_keys_ = fields.integer<uint64_t>("keys");
    return fields.finish();
  }

  Status read_consul_entry(RecordFields& fields) {
    // A value such as "test" is valid both as text and as base64, and only this field tells.
    if (!fields.has("flags")) return invalid_argument(kAmbiguousArray);
    if (fields.integer<uint64_t>("flags") != 0) ++flagged_keys_;
    fields.ignore({"namespace", "partition"});
    FileEntry entry{fields.text("key"), fields.is("value", "null") ? "" : fields.base64("value")};
    if (const Status status = fields.finish(); !status.ok())
      return invalid_argument(status.message() + "; " + kAmbiguousArray);
    return add(fields, std::move(entry));
  }

  Status read_etcdctl_entry(RecordFields& fields) {
    response_has_keys_ = true;
    response_has_values_ = response_has_values_ || fields.has("value");
    fields.ignore({"create_revision", "mod_revision", "version"});
    return add(fields, {fields.base64("key"), fields.has("value") ? fields.base64("value") : "",
                        fields.has("lease") ? fields.integer<int64_t>("lease") : 0});
  }

  Status read_etcdctl_response(RecordFields& fields) {
    if (response_has_keys_ && !response_has_values_) {
      return invalid_argument(
          R"(no key has a value, as in the output of --keys-only. If all values are empty, add "value":"" to one key)");
    }
    response_has_keys_ = response_has_values_ = false;
    limited_ = fields.is("more", "true");
    fields.ignore({"header", "kvs", "count", "more"});
    return fields.finish();
  }

  Status add(RecordFields& fields, FileEntry entry) {
    fields.require(!entry.key.empty(), "key", "is empty");
    GATEHOUSE_RETURN_IF_ERROR(fields.finish());
    ++keys_;
    entry.line = line_;
    return take_(std::move(entry));
  }

  const TakeEntry& take_;
  KeyFile file_;
  uint64_t line_ = 1;
  uint64_t keys_ = 0;
  uint64_t flagged_keys_ = 0;
  std::optional<uint64_t> declared_keys_;
  bool response_has_keys_ = false;
  bool response_has_values_ = false;
  bool limited_ = false;
};

}  // namespace

std::string export_header(std::string_view prefix, int64_t revision) {
  codec::JsonWriter json(codec::JsonEscaping::kMinimal);
  json.begin_object().field("format", kExportFormat).field("version", kExportVersion);
  write_bytes_field(json, "prefix", prefix);
  return json.field("revision", revision).end_object().take() + '\n';
}

std::string export_entry(std::string_view key, std::string_view value, int64_t lease) {
  codec::JsonWriter json(codec::JsonEscaping::kMinimal);
  write_bytes_field(json.begin_object(), "key", key);
  write_bytes_field(json, "value", value);
  if (lease != 0) json.field("lease", to_hex(static_cast<uint64_t>(lease), 16));
  return json.end_object().take() + '\n';
}

std::string export_trailer(uint64_t keys) {
  return codec::JsonWriter()
             .begin_object()
             .field("end", true)
             .field("keys", keys)
             .end_object()
             .take() +
         '\n';
}

Result<KeyFile> read_key_file(TextInput& input, const TakeEntry& take) {
  KeyFileReader reader(take);
  GATEHOUSE_RETURN_IF_ERROR(
      read_json_records(input, [&](JsonRecord& record) { return reader.read(record); }));
  return reader.finish();
}

}  // namespace gatehouse::ctl
