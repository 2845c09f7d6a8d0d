#include "proxy/options/options.h"

#include <unistd.h>

#include <climits>

#include "common/base/ascii.h"

namespace gatehouse::proxy {

agent::Sources service_sources(const Options& options) {
  char host_name[HOST_NAME_MAX + 1] = {};
  gethostname(host_name, HOST_NAME_MAX);
  return {.config_file = options.config_file,
          .directory = options.services_dir,
          .host_name = host_name,
          .domain = options.services_domain};
}

std::string canonical_host(std::string_view host) {
  if (host.ends_with('.')) host.remove_suffix(1);
  return ascii::lower(host);
}

}  // namespace gatehouse::proxy
