// One request of /v2/keys on its way.
#pragma once

#include <memory>
#include <string>

#include "common/http/exchange.h"
#include "etcd/v2keys/service.h"

namespace gatehouse::v2keys {

// `path` as in Request.
std::unique_ptr<http::StreamHandler> start_keys(Service& service, http::ServerStream& stream,
                                                std::string path);

}  // namespace gatehouse::v2keys
