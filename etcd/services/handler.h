// GET /cluster/services[?service=&tag=&state=&prefix=] on members and proxies: a ServiceListing,
// read with the caller's permissions. The reads are serializable, so it works without a leader.
//
// A large listing is parsed and formatted on a background thread, so that it does not delay DNS.
//
// Thread: the stream's.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "common/env/background_pool.h"
#include "common/http/exchange.h"
#include "common/web/answer.h"
#include "etcd/access/http_caller.h"
#include "etcd/services/listing.h"

namespace gatehouse::etcd {

// Both outlive the stream.
struct ListingSource {
  PasswordTarget& target;
  env::BackgroundPool& background;
};

std::unique_ptr<http::StreamHandler> start_cluster_services(http::ServerStream& stream,
                                                            ListingSource source,
                                                            std::string prefix = "/skydns",
                                                            std::string domain = "cluster.local");

// GET /cluster/hosts[?prefix=]: the metrics addresses of the running application hosts, as targets
// for Prometheus's HTTP service discovery.
std::unique_ptr<http::StreamHandler> start_cluster_hosts(http::ServerStream& stream,
                                                         ListingSource source,
                                                         std::string prefix = "/skydns");

// Any list that is made from reads. It is used by one thread at a time.
class ListingJob {
 public:
  virtual ~ListingJob() = default;
  // As those of ServiceListing.
  virtual Reads next_reads() const = 0;
  virtual Status take(const Status& read, const Ranges& responses) = 0;
  virtual web::Answer answer() const = 0;
};

using ListingFormat = std::function<web::Answer(const ServiceListing&)>;
std::unique_ptr<ListingJob> make_listing_job(ServiceListing listing, ListingFormat format);

std::unique_ptr<http::StreamHandler> start_listing(http::ServerStream& stream, ListingSource source,
                                                   std::unique_ptr<ListingJob> job);

}  // namespace gatehouse::etcd
