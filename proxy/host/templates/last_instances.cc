#include "proxy/host/templates/last_instances.h"

#include <iomanip>
#include <sstream>

#include "common/env/whole_file.h"
#include "proxy/host/templates/destination.h"

namespace gatehouse::templates {
namespace {

std::string last_instances_path(const std::string& destination) {
  return env::hidden_beside(destination, ".instances");
}

}  // namespace

std::string format_last_instances(const Input::Services& services) {
  std::ostringstream text;
  for (const auto& [service, records] : services) {
    for (const auto& [instance, record] : records) {
      text << std::quoted(service) << ' ' << std::quoted(instance) << ' ' << std::quoted(record)
           << '\n';
    }
  }
  return text.str();
}

Input::Services parse_last_instances(const std::string& saved) {
  std::istringstream text(saved);
  Input::Services services;
  for (std::string service, instance, record;
       text >> std::quoted(service) >> std::quoted(instance) >> std::quoted(record);) {
    services[service][instance] = record;
  }
  return services;
}

Input::Services load_last_instances(const std::string& destination) {
  const Result<std::string> saved = read_private_file(last_instances_path(destination));
  return saved.ok() ? parse_last_instances(*saved) : Input::Services();
}

Status save_last_instances(const std::string& destination, const Input::Services& services) {
  const std::string path = last_instances_path(destination);
  if (services.empty()) return env::remove_durably(path);
  return write_private_file(path, format_last_instances(services));
}

}  // namespace gatehouse::templates
