// The process's resolver: the lookups of name_service.h behind a NameCache that all loops share.
//
// Errors are Unavailable and name the host: "lookup example.test: no such host". Callbacks run
// once, in a later turn.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "common/base/result.h"
#include "common/base/unique_function.h"
#include "common/loop/attempt.h"
#include "common/loop/event_loop.h"
#include "common/loop/socket_address.h"

namespace gatehouse::loop {

// At least one address, in the order in which to try them (RFC 6724). `host` may be an IP address.
std::unique_ptr<Attempt> resolve(EventLoop& loop, const std::string& host, uint16_t port,
                                 UniqueFunction<void(Result<std::vector<SocketAddress>>)> done);

// The same, for a program that is starting.
Result<std::vector<SocketAddress>> resolve_blocking(const std::string& host, uint16_t port);

// As resolve(), but a slow or failed lookup gives the last good answer, marked as `remembered`.
// Those addresses may belong to another server by now. A slow lookup gets at least `min_wait_ms`
// from this call to deliver a fresh answer.
std::unique_ptr<Attempt> resolve_or_recall(
    EventLoop& loop, const std::string& host, uint16_t port,
    UniqueFunction<void(Result<std::vector<SocketAddress>>, bool remembered)> done,
    uint64_t min_wait_ms = 0);

// The names of an IP address; at least one. A slow or failed lookup gives the last good answer.
std::unique_ptr<Attempt> resolve_names(EventLoop& loop, const std::string& ip,
                                       UniqueFunction<void(Result<std::vector<std::string>>)> done);

}  // namespace gatehouse::loop
