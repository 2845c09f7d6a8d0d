#include "common/config/yaml_documents.h"

#include <yaml-cpp/eventhandler.h>
#include <yaml-cpp/yaml.h>

#include <optional>
#include <set>
#include <sstream>

namespace gatehouse::config {

namespace {

// Where a document begins, and where its first value does.
class Outline : public YAML::EventHandler {
 public:
  void OnDocumentStart(const YAML::Mark& mark) override {
    start = mark;
    value.reset();
  }
  void OnScalar(const YAML::Mark& mark, const std::string& /*tag*/, YAML::anchor_t /*anchor*/,
                const std::string& /*value*/) override {
    note(mark);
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

 private:
  void note(const YAML::Mark& mark) {
    if (!value) value = mark;
  }
};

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

}  // namespace

YamlEntries merged_entries(const YAML::Node& map) {
  int merges = 0;
  return merge(map, merges);
}

std::vector<YAML::Node> load_documents(const std::string& text) {
  std::istringstream stream(text);
  YAML::Parser parser(stream);
  Outline outline;
  for (int before = -1; parser.HandleNextDocument(outline); before = outline.start.pos) {
    if (outline.start.pos == before) {
      throw YAML::ParserException(outline.start, "neither a key nor a value");
    }
  }
  return YAML::LoadAll(text);
}

int second_document_line(const std::string& text) {
  std::istringstream stream(text);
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
