// Connects to one of a host's addresses without blocking the loop.
#pragma once

#include <cstdint>
#include <memory>
#include <vector>

#include "common/base/result.h"
#include "common/base/unique_fd.h"
#include "common/base/unique_function.h"
#include "common/loop/attempt.h"
#include "common/loop/event_loop.h"
#include "common/loop/socket_address.h"

namespace gatehouse::loop {

// Races the addresses as RFC 8305 describes: the families alternate, and the next address starts
// when one fails or after 250 ms. The first connection wins.
//
// `done` runs once, in a later turn, with a connected non-blocking socket. Errors are Unavailable:
// "i/o timeout", or the last failure, such as "connection refused".
//
// Connections come from `source` if it is an address of this host and of their family.
std::unique_ptr<Attempt> connect(EventLoop& loop, std::vector<SocketAddress> addresses,
                                 uint64_t timeout_ms, UniqueFunction<void(Result<UniqueFd>)> done,
                                 const SocketAddress& source = {});

}  // namespace gatehouse::loop
