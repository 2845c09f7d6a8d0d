#include "proxy/api/services.h"

#include <utility>

#include "proxy/api/logins.h"
#include "proxy/api/member_list.h"
#include "proxy/api/methods.h"
#include "proxy/api/observe.h"
#include "proxy/api/write.h"

namespace gatehouse::proxy::api {

namespace {

// What a client must not read older than, or what makes the mirrors fall silent.
Observer observer_of(const Rpc& rpc, mirror::Reader* reader) {
  if (reader == nullptr || rpc.kind != rpc::MethodKind::kUnary) return nullptr;
  if (rpc.name == "AuthEnable") {
    return [reader](const rpc::ServerCall&, std::string_view) { reader->mirrors().suspect(); };
  }
  if (rpc.repeat != upstream::Repeat::kNever) return nullptr;
  const bool keys = rpc.name == "LeaseRevoke" || rpc.service == "v3lockpb.Lock" ||
                    rpc.service == "v3electionpb.Election";
  return floor_raiser(*reader, keys);
}

rpc::Server::HandlerFactory kv_factory(const Rpc& rpc, upstream::Upstream& upstream,
                                       const Options& options, FromMirrors* mirrors) {
  mirror::Reader* const reader = mirrors != nullptr ? &mirrors->reader : nullptr;
  rpc::Server::HandlerFactory factory;
  if (reader != nullptr && rpc.name == "Range") {
    factory = range_factory(mirrors->read_sources());
  } else if (reader != nullptr && rpc.name == "RangeStream") {
    factory = range_stream_factory(rpc, upstream, mirrors->read_sources(), options.limits);
  } else if (reader != nullptr) {
    factory = write_factory(rpc, upstream, *reader, options.limits);
  } else {
    factory = passthrough_factory(upstream, rpc, options.limits);
  }
  if (options.order == nullptr || rpc.kind != rpc::MethodKind::kUnary) return factory;
  return options.order->keep(std::move(factory));
}

}  // namespace

void add_services(rpc::Server& server, upstream::Upstream& upstream, const Options& options,
                  KeepAlives& keep_alives, FromMirrors& from_mirrors) {
  FromMirrors* const mirrors = from_mirrors.reader.mirrors().any() ? &from_mirrors : nullptr;
  from_mirrors.authorizer.set_stale_permissions(options.stale_permissions);
  for (const Rpc& rpc : all_rpcs()) {
    if (rpc.name == "Watch") {
      from_mirrors.watch.add_to(server);
      continue;
    }
    if (rpc.name == "LeaseKeepAlive") {
      keep_alives.add_to(server);
      continue;
    }
    if (rpc.name == "Observe") {
      add_observe(server, upstream, options.limits);
      continue;
    }
    if (rpc.name == "Authenticate") {
      add_logins(server, upstream, options.limits);
      continue;
    }
    if (rpc.service == "etcdserverpb.KV") {
      server.add({std::string(rpc.service), std::string(rpc.name), rpc.kind},
                 kv_factory(rpc, upstream, options, mirrors));
      continue;
    }
    Transform transform;
    if (rpc.name == "MemberList" && !options.advertise_client_url.empty()) {
      transform = [registered = options.registered,
                   url = options.advertise_client_url](std::string_view response) {
        std::vector<std::string> urls;
        if (registered != nullptr) urls = registered->get();
        if (urls.empty()) urls.push_back(url);
        // Proxies register their addresses for gRPC's resolver, which takes no scheme.
        for (std::string& each : urls) {
          const bool bare = each.find("://") == std::string::npos && !each.starts_with("unix");
          if (bare && url.starts_with("https://")) each.insert(0, "https://");
        }
        return replace_client_urls(response, urls);
      };
    }
    add_passthrough(server, upstream, rpc, options.limits, std::move(transform),
                    observer_of(rpc, mirrors != nullptr ? &mirrors->reader : nullptr));
  }
}

}  // namespace gatehouse::proxy::api
