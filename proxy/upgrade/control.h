// `gatehouse-proxy upgrade`, and the socket on which a proxy listens for it. Unlike SIGUSR2, the
// command reports the outcome, and it is harmless to a release that cannot upgrade itself.
//
// The socket is @gatehouse-proxy/upgrade/PID in the abstract namespace. Connecting to it requests
// an upgrade. Such sockets have no permissions, so both ends check their peer's credentials.
#pragma once

#include <sys/types.h>

#include <string>
#include <vector>

#include "common/loop/socket_address.h"

namespace gatehouse::upgrade {

loop::SocketAddress control_address(pid_t pid);

// Whether the peer of this connection is root or this process's user.
bool may_request_upgrade(int connection);

// `arguments` are the words after "upgrade". Returns the exit status.
int run_command(const std::vector<std::string>& arguments);

}  // namespace gatehouse::upgrade
