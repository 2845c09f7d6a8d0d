// /services: what DNS answers with, as a list for programs, in the form that Prometheus takes
// (http_sd):
//
//   [{"targets":["10.0.0.1:80"],
//     "labels":{"service":"web.cluster.local","name":"web1.web.cluster.local",
//               "__meta_gatehouse_tags":",eu,metrics,"}}]
//
// Services without a port are no targets and are left out. With ?tag=metrics it has only those with
// that tag, with ?service=web only that service. With ?labels=meta all labels begin with
// __meta_gatehouse_, so that none collides with a label of the scraped metrics. With ?state=all
// it also has the instances that DNS omits, so that their "up" series continue.
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "common/http/exchange.h"
#include "etcd/services/handler.h"

namespace gatehouse::dns {

struct ListOptions {
  etcd::ServiceFilter filter;
  bool meta_labels = false;
};

// The item of one key, `path` as Found::key has it. "" for what is no target, or is filtered out.
std::string target_item(std::string_view path, std::string_view value,
                        const ListOptions& options = {});

// For a GET. The keys below `prefix` ("/skydns") are read with the client's permissions.
std::unique_ptr<http::StreamHandler> start_service_list(http::ServerStream& stream,
                                                        etcd::ListingSource source,
                                                        const std::string& prefix,
                                                        const std::string& domain);

}  // namespace gatehouse::dns
