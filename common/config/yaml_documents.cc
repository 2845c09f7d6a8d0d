#include "common/config/yaml_documents.h"

#include <yaml-cpp/eventhandler.h>
#include <yaml-cpp/yaml.h>

#include <charconv>
#include <cstdint>
#include <cstdio>
#include <optional>
#include <set>
#include <sstream>
#include <string_view>

namespace gatehouse::config {

namespace {

// Where a document begins, and where its first value and its last scalar do.
class Outline : public YAML::EventHandler {
 public:
  void OnDocumentStart(const YAML::Mark& mark) override {
    start = mark;
    value.reset();
  }
  void OnScalar(const YAML::Mark& mark, const std::string& /*tag*/, YAML::anchor_t /*anchor*/,
                const std::string& /*value*/) override {
    note(mark);
    last_scalar = mark;
  }
  void OnSequenceStart(const YAML::Mark& mark, const std::string& /*tag*/,
                       YAML::anchor_t /*anchor*/, YAML::EmitterStyle::value /*style*/) override {
    note(mark);
  }
  void OnMapStart(const YAML::Mark& mark, const std::string& /*tag*/, YAML::anchor_t /*anchor*/,
                  YAML::EmitterStyle::value /*style*/) override {
    note(mark);
  }
  void OnAlias(const YAML::Mark& mark, YAML::anchor_t /*anchor*/) override { note(mark); }
  void OnNull(const YAML::Mark& /*mark*/, YAML::anchor_t /*anchor*/) override {}
  void OnDocumentEnd() override {}
  void OnSequenceEnd() override {}
  void OnMapEnd() override {}

  YAML::Mark start = YAML::Mark::null_mark();
  std::optional<YAML::Mark> value;
  YAML::Mark last_scalar = YAML::Mark::null_mark();

 private:
  void note(const YAML::Mark& mark) {
    if (!value) value = mark;
  }
};

// Reads all documents. Unlike YAML::LoadAll, it throws for bytes that the parser never gets past.
void scan(const std::string& text, Outline& outline) {
  std::istringstream stream(text);
  YAML::Parser parser(stream);
  for (int before = -1; parser.HandleNextDocument(outline); before = outline.start.pos) {
    if (outline.start.pos == before) {
      throw YAML::ParserException(outline.start, "neither a key nor a value");
    }
  }
}

// Per mapping. Aliases can form cycles, and a few lines of them can expand exponentially.
constexpr int kMaxMerges = 32;

YamlEntries merge(const YAML::Node& map, int& merges) {
  YamlEntries entries;
  std::set<std::string> keys;
  std::vector<YAML::Node> sources;
  for (const auto& pair : map) {
    const bool quoted = pair.first.Tag() == "!";
    if (pair.first.Scalar() != "<<" || quoted) {
      keys.insert(pair.first.Scalar());
      entries.emplace_back(pair.first, pair.second);
    } else if (pair.second.IsSequence()) {
      for (const YAML::Node& source : pair.second) sources.push_back(source);
    } else {
      sources.push_back(pair.second);
    }
  }
  for (const YAML::Node& source : sources) {
    if (!source.IsMap()) {
      throw YAML::ParserException(map.Mark(), "<< requires a mapping or a list of mappings");
    }
    if (++merges > kMaxMerges) {
      throw YAML::ParserException(map.Mark(), "<< is circular or merges more than " +
                                                  std::to_string(kMaxMerges) + " mappings");
    }
    for (const auto& entry : merge(source, merges)) {
      if (keys.insert(entry.first.Scalar()).second) entries.push_back(entry);
    }
  }
  return entries;
}

// The value of the escape \uXXXX at this position, or 0.
uint32_t escape_at(std::string_view text, size_t at) {
  constexpr size_t kDigits = 4;
  if (text.size() < at + 2 + kDigits || text.substr(at, 2) != "\\u") return 0;
  const char* const digits = text.data() + at + 2;
  uint32_t value = 0;
  return std::from_chars(digits, digits + kDigits, value, 16).ptr == digits + kDigits ? value : 0;
}

// JSON escapes a character above U+FFFF as a surrogate pair, which yaml-cpp rejects. Text that it
// accepts is not changed, because outside double quotes a backslash is an ordinary character.
std::string with_joined_surrogates(const std::string& text) {
  constexpr size_t kEscapeBytes = 6;
  std::string joined;
  for (size_t at = 0; at < text.size(); ++at) {
    const uint32_t high = text[at] == '\\' ? escape_at(text, at) : 0;
    const uint32_t low = high >> 10 == 0xD800 >> 10 ? escape_at(text, at + kEscapeBytes) : 0;
    if (low >> 10 == 0xDC00 >> 10) {
      char escape[sizeof("\\U00000000")];
      std::snprintf(escape, sizeof(escape), "\\U%08X",
                    0x10000 + ((high & 0x3FF) << 10) + (low & 0x3FF));
      joined += escape;
      at += 2 * kEscapeBytes - 1;
    } else {
      joined += text[at];
      if (text[at] == '\\' && at + 1 < text.size()) joined += text[++at];
    }
  }
  if (joined.size() == text.size()) return text;
  try {
    YAML::Load(text);
    return text;
  } catch (const YAML::Exception&) {
    return joined;
  }
}

}  // namespace

bool has_foreign_tag(const YAML::Node& node) {
  constexpr std::string_view kStandard = "tag:yaml.org,2002:";
  std::string_view tag = node.Tag();
  // yaml-cpp gives "?" to a node without a tag, and "!" to a quoted scalar.
  if (!tag.starts_with(kStandard)) return !tag.empty() && tag != "?" && tag != "!";
  tag.remove_prefix(kStandard.size());
  return !std::set<std::string_view>{"str", "int", "float", "bool", "seq", "map"}.contains(tag);
}

YamlEntries merged_entries(const YAML::Node& map) {
  int merges = 0;
  return merge(map, merges);
}

std::vector<YAML::Node> load_documents(const std::string& text) {
  const std::string joined = with_joined_surrogates(text);
  Outline outline;
  scan(joined, outline);
  return YAML::LoadAll(joined);
}

void check_quotes(const std::string& text) {
  const std::string joined = with_joined_surrogates(text);
  Outline outline;
  try {
    scan(joined + "\n#", outline);
  } catch (const YAML::Exception& exception) {
    if (exception.msg != YAML::ErrorMsg::EOF_IN_SCALAR) return;
    scan(joined + '\n', outline);  // the unclosed scalar is the last one
    throw YAML::ParserException(outline.last_scalar, "a quote is not closed");
  }
}

int second_document_line(const std::string& text) {
  std::istringstream stream(with_joined_surrogates(text));
  YAML::Parser parser(stream);
  Outline outline;
  if (!parser.HandleNextDocument(outline)) return 0;
  const YAML::Mark first = outline.start;
  YAML::Mark before = first;
  try {
    while (parser.HandleNextDocument(outline) && outline.start.pos != before.pos) {
      if (outline.value) return outline.value->line + 1;
      before = outline.start;
    }
  } catch (const YAML::Exception& exception) {
    return exception.mark.line + 1;
  }
  if (!parser) return 0;
  if (before.pos == first.pos) throw YAML::ParserException(first, "neither a key nor a value");
  return before.line + 1;
}

}  // namespace gatehouse::config
