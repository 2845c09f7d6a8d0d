// What v2 tells of the cluster, and changes in it:
//
//   GET  /v2/machines             the members' client URLs, as text
//   GET  /v2/members              POST {"peerURLs":[…]} adds one
//   GET  /v2/members/leader
//   PUT  /v2/members/<id>         {"peerURLs":[…]}
//   DELETE /v2/members/<id>
//   GET  /v2/stats/self           of the member that answers: its name, ID, state and leader
#pragma once

#include <memory>
#include <string_view>

#include "common/http/exchange.h"
#include "etcd/v2keys/service.h"

namespace gatehouse::v2keys {

// Null where the path is none of these.
std::unique_ptr<http::StreamHandler> start_cluster(Service& service, http::ServerStream& stream,
                                                   std::string_view path);

}  // namespace gatehouse::v2keys
