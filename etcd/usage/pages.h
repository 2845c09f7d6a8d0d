// GET /usage/top and /usage/du: the Usage service as JSON, called with the client's credentials.
//
// Thread: the executor's.
#pragma once

#include <memory>

#include "etcd/access/http_caller.h"

namespace gatehouse::usage {

// For a GET of either path. `server` has the Usage service. All arguments outlive the result.
std::unique_ptr<http::StreamHandler> start_page(http::ServerStream& stream,
                                                etcd::PasswordTarget& server);

}  // namespace gatehouse::usage
