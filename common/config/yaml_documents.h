// The parts of YAML that yaml-cpp leaves to its caller: multiple documents, merge keys and tags.
#pragma once

#include <yaml-cpp/yaml.h>

#include <string>
#include <utility>
#include <vector>

namespace gatehouse::config {

// The line of the first document after the first one that says anything, or 0. Where a later one
// cannot be read, its line counts. Throws YAML::Exception where the first cannot be read, also for
// bytes that yaml-cpp never gets past: YAML::Load takes these for an empty document, and
// YAML::LoadAll does not return.
int second_document_line(const std::string& text);

// YAML::LoadAll that always terminates. Throws YAML::Exception if any document is invalid.
std::vector<YAML::Node> load_documents(const std::string& text);

// Throws YAML::Exception for a quote that is never closed. If the text ends in a line break, yaml-cpp
// would take all later lines as part of that value.
void check_quotes(const std::string& text);

// Whether the node has a tag other than those of YAML's plain types, such as !!str.
bool has_foreign_tag(const YAML::Node& node);

// The keys and values of a mapping, with "<<" replaced by the entries it refers to. Explicit keys
// override merged ones, and earlier merges override later ones. Throws YAML::Exception for a merge
// of something other than mappings, and for circular or excessive merges.
using YamlEntries = std::vector<std::pair<YAML::Node, YAML::Node>>;
YamlEntries merged_entries(const YAML::Node& map);

}  // namespace gatehouse::config
