#include "proxy/mirror/caller.h"

#include <utility>

#include "etcd/client/methods.h"
#include "etcd/usage/forwarded.h"
#include "proxy/upstream/upstream.h"

namespace gatehouse::mirror {

void Caller::sign(rpc::CallOptions& options) const {
  options.metadata.insert(options.metadata.end(), credentials.begin(), credentials.end());
  options.metadata.emplace_back(usage::kPurpose, usage::kForMirror);
}

std::unique_ptr<rpc::ClientCall> Caller::call(upstream::Upstream& upstream, std::string_view path,
                                              rpc::CallOptions options, std::string_view request,
                                              rpc::UnaryDone done, uint64_t max_connection) const {
  sign(options);
  upstream::Target target(
      upstream,
      {.repeat = upstream::Repeat::kUntilAnswered, .own = own, .max_connection = max_connection});
  // Some releases of etcd reserve the other methods for root.
  if (!refused || path != client::kRange.path) {
    return rpc::call_unary(target, path, options, request, std::move(done));
  }
  return rpc::call_unary(target, path, options, request,
                         [flag = refused, done = std::move(done)](
                             const rpc::CallResult& result, std::string_view response) mutable {
                           if (is_denial(result.status)) flag->store(true);
                           done(result, response);
                         });
}

std::unique_ptr<rpc::ClientCall> Caller::open_watch(upstream::Upstream& upstream,
                                                    upstream::CallKind kind,
                                                    rpc::CallOptions options,
                                                    rpc::ClientHandler& handler) const {
  sign(options);
  kind.stream = true;
  kind.own = own;
  return upstream.start(client::kWatch.path, kind, std::move(options), handler);
}

}  // namespace gatehouse::mirror
