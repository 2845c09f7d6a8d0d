// The OpenAPI 3.0 description of the REST API. The RPCs are generated from the route table and the
// protobuf descriptors; the other operations are declared in openapi.cc and openapi_services.cc.
// Members and proxies serve the same document.
//
// Thread: any.
#pragma once

#include <memory>
#include <string_view>

#include "common/http/exchange.h"
#include "common/web/answer.h"

namespace gatehouse::gateway {

inline constexpr std::string_view kOpenApiPath = "/openapi.json";

std::unique_ptr<http::StreamHandler> start_openapi(http::ServerStream& stream,
                                                   const web::Cors& cors);

}  // namespace gatehouse::gateway
