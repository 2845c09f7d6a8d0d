// The part of the OpenAPI document that lists and registers services.
#pragma once

#include "etcd/gateway/openapi_operation.h"
#include "etcd/gateway/openapi_schemas.h"

namespace gatehouse::gateway {

// Adds /services, /cluster/services, /cluster/hosts and the paths below /local/.
void add_service_operations(ApiPaths& paths, OpenApiSchemas& schemas);

}  // namespace gatehouse::gateway
