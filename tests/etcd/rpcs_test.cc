#include "etcd/rpcs.h"

#include <google/protobuf/descriptor.h>
#include <gtest/gtest.h>

#include <set>
#include <string>

#include "proto/rpc.pb.h"
#include "proto/v3election.pb.h"
#include "proto/v3lock.pb.h"

namespace gatehouse::etcd {
namespace {

RpcKind kind_of(const google::protobuf::MethodDescriptor& method) {
  if (method.client_streaming()) return RpcKind::kBidiStream;
  return method.server_streaming() ? RpcKind::kServerStream : RpcKind::kUnary;
}

TEST(Rpcs, AreThoseOfTheContract) {
  std::set<std::string_view> paths;
  for (const Rpc& rpc : all_rpcs()) {
    EXPECT_TRUE(paths.insert(rpc.path).second) << rpc.path << " is there twice";
  }
  const google::protobuf::FileDescriptor* const files[] = {
      etcdserverpb::RangeRequest::descriptor()->file(), v3lockpb::LockRequest::descriptor()->file(),
      v3electionpb::LeaderRequest::descriptor()->file()};
  size_t methods = 0;
  for (const google::protobuf::FileDescriptor* file : files) {
    for (int s = 0; s < file->service_count(); ++s) {
      for (int m = 0; m < file->service(s)->method_count(); ++m, ++methods) {
        const google::protobuf::MethodDescriptor& method = *file->service(s)->method(m);
        const std::string path =
            "/" + std::string(method.service()->full_name()) + "/" + std::string(method.name());
        const Rpc* const rpc = find_rpc(path);
        ASSERT_NE(rpc, nullptr) << path << " has no line in etcd/rpcs.cc";
        EXPECT_EQ(rpc->kind, kind_of(method)) << path;
        EXPECT_EQ("/" + std::string(rpc->service()) + "/" + std::string(rpc->name()), path);
      }
    }
  }
  EXPECT_EQ(methods, all_rpcs().size()) << "one of the table is not in the contract";
  EXPECT_EQ(find_rpc("/etcdserverpb.KV/OfALaterRelease"), nullptr);
}

}  // namespace
}  // namespace gatehouse::etcd
