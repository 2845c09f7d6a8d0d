// GET /cluster/services[?service=&tag=&state=&prefix=] on members and proxies: a ServiceListing,
// read with the caller's permissions. The reads are serializable, so it works without a leader.
//
// Thread: the stream's.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "common/http/exchange.h"
#include "common/web/answer.h"
#include "etcd/access/http_caller.h"
#include "etcd/services/listing.h"

namespace gatehouse::etcd {

// The target outlives the stream.
std::unique_ptr<http::StreamHandler> start_cluster_services(http::ServerStream& stream,
                                                            PasswordTarget& target,
                                                            std::string prefix = "/skydns",
                                                            std::string domain = "cluster.local");

// GET /cluster/hosts[?prefix=]: the metrics addresses of the running application hosts, as targets
// for Prometheus's HTTP service discovery.
std::unique_ptr<http::StreamHandler> start_cluster_hosts(http::ServerStream& stream,
                                                         PasswordTarget& target,
                                                         std::string prefix = "/skydns");

// The same for any listing and format.
using ListingFormat = std::function<web::Answer(const ServiceListing&)>;
std::unique_ptr<http::StreamHandler> start_listing(http::ServerStream& stream,
                                                   PasswordTarget& target, ServiceListing listing,
                                                   ListingFormat format);

}  // namespace gatehouse::etcd
