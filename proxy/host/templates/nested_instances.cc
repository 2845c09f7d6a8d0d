#include "proxy/host/templates/nested_instances.h"

#include <algorithm>

namespace gatehouse::templates {
namespace {

// Converts between a name and a path, with a final separator: "a.b." and "b/a/". Text after the
// last separator is dropped.
std::string reverse_labels(std::string_view text, char from, char to) {
  std::string reversed;
  for (size_t end = text.find(from); end != std::string_view::npos; end = text.find(from)) {
    reversed.insert(0, std::string(text.substr(0, end)) + to);
    text.remove_prefix(end + 1);
  }
  return reversed;
}

bool is_rendered(const Input& input, const std::set<std::string>& used, std::string service) {
  if (used.contains("services." + service)) return true;
  if (used.contains("services") && input.services.contains(service)) return true;
  while (!used.contains(("services." + service).append(kWithNested))) {
    const size_t dot = service.find('.');
    if (dot == std::string::npos) return false;
    service.erase(0, dot + 1);
  }
  return true;
}

}  // namespace

Input::Values records_below(const Input& input, const std::string& service) {
  const auto own = input.services.find(service);
  Input::Values found = own == input.services.end() ? Input::Values() : own->second;
  // A service that is declared by name already has the records of all levels.
  if (!input.all_services) return found;
  const std::string suffix = '.' + service;
  for (const auto& [name, records] : input.services) {
    if (!name.ends_with(suffix)) continue;
    const std::string path =
        reverse_labels(std::string_view(name).substr(0, name.size() - service.size()), '.', '/');
    for (const auto& [instance, record] : records) found[path + instance] = record;
  }
  return found;
}

std::set<std::string> services_with_omissions(const Input& input,
                                              const std::set<std::string>& used) {
  std::set<std::string> services;
  for (const std::string& name : used) {
    if (name.starts_with("services.")) services.insert(name.substr(name.find('.') + 1));
  }
  if (used.contains("services") && !input.all_services) {
    for (const auto& [name, records] : input.services) services.insert(name);
  }
  std::erase_if(services, [&](const std::string& service) {
    const Input::Values records = records_below(input, service);
    return std::all_of(records.begin(), records.end(), [&](const auto& record) {
      return is_rendered(input, used, reverse_labels(record.first, '/', '.') + service);
    });
  });
  return services;
}

std::string describe_omission(const std::string& service) {
  return "instances more than one level below " + service + " are omitted; {{#services." + service +
         "/*}} includes them";
}

}  // namespace gatehouse::templates
