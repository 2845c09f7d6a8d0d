// What --version prints.
#pragma once

#include <string>

namespace gatehouse::proxy {

// Four lines in the form of etcd's, the first "gatehouse-proxy Version: X.Y.Z".
std::string version_text();

}  // namespace gatehouse::proxy
