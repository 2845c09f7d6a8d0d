#include "etcd/transcode/route_table.h"

#include <google/protobuf/descriptor.h>

#include "common/base/check.h"
#include "etcd/rpcs.h"
#include "proto/rpc.pb.h"
#include "proto/v3election.pb.h"
#include "proto/v3lock.pb.h"

namespace gatehouse::transcode {
namespace {

constexpr std::string_view kPrefixes[] = {"/v3", "/v3beta", "/v3alpha"};

Route make_route(std::string_view path, const etcd::Rpc& rpc,
                 const google::protobuf::DescriptorPool& pool) {
  const std::string name = std::string(rpc.service()) + "." + std::string(rpc.name());
  const google::protobuf::MethodDescriptor* method = pool.FindMethodByName(name);
  CHECK_MSG(method != nullptr, name);
  auto* factory = google::protobuf::MessageFactory::generated_factory();
  Route route;
  route.path = path;
  route.grpc_path = rpc.path;
  route.streaming = method->client_streaming()   ? Streaming::kBidirectional
                    : method->server_streaming() ? Streaming::kServerStream
                                                 : Streaming::kUnary;
  route.request = factory->GetPrototype(method->input_type());
  route.response = factory->GetPrototype(method->output_type());
  CHECK(route.request != nullptr && route.response != nullptr);
  return route;
}

}  // namespace

const RouteTable& RouteTable::instance() {
  static const RouteTable table;
  return table;
}

RouteTable::RouteTable() {
  // A static library's files are linked, and their descriptors registered, only where a symbol of
  // them is used: ask each file for one.
  const google::protobuf::DescriptorPool* pool =
      etcdserverpb::RangeRequest::descriptor()->file()->pool();
  CHECK(v3lockpb::LockRequest::descriptor()->file()->pool() == pool);
  CHECK(v3electionpb::LeaderRequest::descriptor()->file()->pool() == pool);

  for (const etcd::Rpc& rpc : etcd::all_rpcs()) {
    for (const std::string_view path : {rpc.rest_path, rpc.old_rest_path}) {
      if (!path.empty()) routes_.push_back(make_route(path, rpc, *pool));
    }
  }
  for (const Route& route : routes_) CHECK(by_path_.emplace(route.path, &route).second);
}

Result<const Route*> RouteTable::find(std::string_view http_method, std::string_view path) const {
  path = path.substr(0, path.find('?'));
  const size_t end_of_prefix = path.find('/', 1);
  if (end_of_prefix != std::string_view::npos) {
    const std::string_view prefix = path.substr(0, end_of_prefix);
    for (const std::string_view known : kPrefixes) {
      if (prefix != known) continue;
      const auto found = by_path_.find(path.substr(end_of_prefix));
      if (found == by_path_.end()) break;
      if (http_method != "POST") return Status(StatusCode::kUnimplemented, "Method Not Allowed");
      return found->second;
    }
  }
  return not_found("Not Found");
}

}  // namespace gatehouse::transcode
