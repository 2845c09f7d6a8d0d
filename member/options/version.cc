#include "member/options/version.h"

#include "common/base/version.h"
#include "common/tls/library.h"

namespace gatehouse::member {

std::string go_version() { return "none (C++26, " + std::string(compiler()) + ")"; }

std::string version_text() {
  std::string text = "etcd Version: ";
  text.append(kEtcdVersion).append("\nGit SHA: ").append(git_commit());
  text.append("\nGo Version: ").append(go_version());
  text.append("\nGo OS/Arch: ").append(system_and_machine());
  text.append("\nGatehouse Version: ").append(kVersion).append("\n");
  text.append("TLS: ").append(tls::library_name()).append("\n");
  return text;
}

}  // namespace gatehouse::member
