// GET /cluster/services[?service=&tag=&state=&prefix=] on members and proxies: a ServiceListing,
// read with the caller's permissions. The reads are serializable, so it works without a leader.
//
// Thread: the stream's.
#pragma once

#include <memory>
#include <string>

#include "common/http/exchange.h"
#include "etcd/access/http_caller.h"

namespace gatehouse::etcd {

// The target outlives the stream.
std::unique_ptr<http::StreamHandler> start_cluster_services(http::ServerStream& stream,
                                                            PasswordTarget& target,
                                                            std::string prefix = "/skydns",
                                                            std::string domain = "cluster.local");

}  // namespace gatehouse::etcd
