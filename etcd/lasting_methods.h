// The methods of an etcd endpoint whose calls never finish on their own.
#pragma once

#include <string_view>

namespace gatehouse::etcd {

constexpr bool is_lasting_method(std::string_view path) {
  return path == "/etcdserverpb.Watch/Watch" || path == "/etcdserverpb.Lease/LeaseKeepAlive" ||
         path == "/v3electionpb.Election/Observe" || path == "/grpc.health.v1.Health/Watch" ||
         path == "/grpc.reflection.v1.ServerReflection/ServerReflectionInfo" ||
         path == "/grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo";
}

}  // namespace gatehouse::etcd
