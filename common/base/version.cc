#include "common/base/version.h"

#include <sys/utsname.h>

#include <algorithm>

#include "build_version.h"
#include "common/base/ascii.h"

namespace gatehouse {

const std::string_view kVersion = GATEHOUSE_VERSION;

std::string_view compiler() {
#if defined(__clang__)
  return "clang " __clang_version__;
#else
  return "g++ " __VERSION__;
#endif
}

std::string system_and_machine() {
  utsname names{};
  if (uname(&names) != 0) return "unknown/unknown";
  std::string machine = names.machine;
  if (machine == "x86_64") machine = "amd64";
  if (machine == "aarch64") machine = "arm64";
  return ascii::lower(names.sysname) + "/" + machine;
}

}  // namespace gatehouse
