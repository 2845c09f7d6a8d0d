// The default of --data-dir. It must not depend on the working directory, or a proxy that is
// restarted from another one would lose its drains and added services.
#pragma once

#include <string>
#include <vector>

#include "common/base/status.h"
#include "common/net/address.h"

namespace gatehouse::proxy {

// $XDG_STATE_HOME/gatehouse-proxy/PORT, or HOST:PORT if another proxy could have the same port.
// `listen_addresses` is not empty.
std::string default_data_directory(const std::vector<net::Address>& listen_addresses);

// Releases up to 0.6.0 used default.proxy in the working directory. Moves that to `directory`, and
// leaves a link for a process that is being replaced, or for a rollback. Fails without any change if
// both exist. Blocks on the disk.
Status adopt_former_data_directory(const std::string& former, const std::string& directory);

}  // namespace gatehouse::proxy
