#include "proxy/host/templates/input.h"

#include <algorithm>

namespace gatehouse::templates {

void Input::add_keys(const std::string& prefix, const Values& values, bool layered, bool raw) {
  Values& separate = prefixes[prefix];
  const bool strips_slash = layered && !prefix.ends_with('/');
  for (const auto& [name, value] : values) {
    if (!raw && !sources::is_below(prefix, name)) continue;
    if (layered) separate[name] = value;
    keys[strips_slash && name.starts_with('/') ? name.substr(1) : name] = value;
  }
}

void Input::note_exclusions(const std::string& prefix, const Values& values) {
  const auto excluded = std::find_if(values.begin(), values.end(), [&](const auto& entry) {
    const std::string key = prefix + entry.first;
    return std::none_of(prefixes.begin(), prefixes.end(), [&](const auto& other) {
      return key.starts_with(other.first) &&
             keys_of(other.first).contains(key.substr(other.first.size()));
    });
  });
  if (excluded == values.end()) return;
  exclusions[prefix] = "keys such as " + prefix + excluded->first +
                       " are omitted because they are outside " + prefix +
                       "/; set raw-prefixes: true to include them, or end the prefix with a slash";
}

void Input::add_all_services(const Values& records) {
  all_services = true;
  for (const auto& [path, record] : records) {
    std::string service;
    size_t begin = 0;
    for (size_t end = path.find('/'); end != std::string::npos; end = path.find('/', begin)) {
      if (begin != 0) service.insert(service.begin(), '.');
      service.insert(0, path, begin, end - begin);
      begin = end + 1;
    }
    if (!service.empty()) services[service][path.substr(begin)] = record;
  }
}

}  // namespace gatehouse::templates
