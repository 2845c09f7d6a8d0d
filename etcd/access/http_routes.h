// HttpRoutes: the table of every HTTP path, other than gRPC's, that a program serves to clients.
// Dispatch, access checks and the audit log all follow from its rows, and a path without a row is
// not served. The tables are in member/admin/router.cc and proxy/router.cc.
//
// Thread: that of the handlers.
#pragma once

#include <cstdint>
#include <functional>
#include <initializer_list>
#include <memory>
#include <string_view>
#include <vector>

#include "common/base/check.h"
#include "common/http/exchange.h"
#include "common/web/answer.h"
#include "etcd/required.h"

namespace gatehouse::etcd {

enum class HttpMethods : uint8_t {
  kAny,        // the handler decides
  kGet,        // others get 405
  kGetOrHead,  // others get 405
  kGetOr404,   // the path does not exist for others
};

enum class HttpPermission : uint8_t {
  kPublic,  // anyone who reaches the port; the answer has no keys or values
  // The handler reaches the cluster only by RPCs with the caller's credentials, so the permissions
  // in etcd/rpcs.cc apply.
  kAsCaller,
  kLocalAsCaller,  // the same, and only for programs on this host (web::is_from_this_host)
};

struct HttpRoute {
  struct Options {
    bool disabled = false;         // by a flag: not served, but still audited
    bool metrics_port = false;     // also served on the metrics listeners
    bool without_cluster = false;  // a proxy serves it for hosts that have no route, too
    bool rate_limited = false;     // counts towards a proxy's limit per client
    bool gateway = false;          // becomes an RPC, and is audited as one
    bool audit_reads = false;      // audited even if other reads are not
    bool no_cors = false;          // a 405 has no CORS headers, like the handler's responses
    bool json_errors = false;      // a 403 has the body of the REST gateway's errors
  };

  std::vector<std::string_view> paths;  // a final "*" matches any suffix
  Required<HttpMethods> methods;
  Required<HttpPermission> permission;
  Options options;

  bool matches(std::string_view path) const;
  // Answers a client that must not reach the handler. Null for all others.
  std::unique_ptr<http::StreamHandler> refuse(http::ServerStream& stream) const;
};

// A handler that redirects "/v3" to "/v3/", as Go's ServeMux does.
std::unique_ptr<http::StreamHandler> redirect_to_subtree(http::ServerStream& stream,
                                                         const web::Cors& cors);

// `Context` is what a program passes to its handlers with each request.
template <typename Context>
class HttpRoutes {
 public:
  struct Row : HttpRoute {
    // Returns null if there is nothing at the path.
    std::function<std::unique_ptr<http::StreamHandler>(http::ServerStream&, Context)> handler;

    // For a request that refuse() has let through. Null means "not found".
    std::unique_ptr<http::StreamHandler> start(http::ServerStream& stream, const web::Cors& cors,
                                               Context context) const {
      if (options.disabled) return nullptr;
      const std::string_view method = stream.request().method;
      if (methods == HttpMethods::kAny || method == "GET" ||
          (methods == HttpMethods::kGetOrHead && method == "HEAD")) {
        return handler(stream, context);
      }
      if (methods == HttpMethods::kGetOr404) return nullptr;
      return web::only_get(stream, options.no_cors ? web::Cors::none() : cors);
    }
  };

  // Aborts if a row is incomplete, or if an earlier row hides one of its paths.
  HttpRoutes(std::initializer_list<Row> rows) : rows_(rows) {
    for (const Row& row : rows_) {
      CHECK(!row.paths.empty() && row.handler);
      for (const std::string_view path : row.paths) {
        CHECK_MSG(path.starts_with('/') && find(path) == &row, path);
        // The metrics listeners skip the host check, so they must not offer keys to remote clients.
        CHECK_MSG(!row.options.metrics_port || row.permission != HttpPermission::kAsCaller, path);
      }
    }
  }

  // The first row that matches the path, which has no query, or null.
  const Row* find(std::string_view path) const {
    for (const Row& row : rows_) {
      if (row.matches(path)) return &row;
    }
    return nullptr;
  }

 private:
  const std::vector<Row> rows_;
};

}  // namespace gatehouse::etcd
