#include <gtest/gtest.h>

#include <string>
#include <utility>

#include "etcd/access/credentials.h"
#include "etcd/access/http_routes.h"
#include "etcd/access/rpc_routes.h"
#include "etcd/rpcs.h"
#include "tests/common/rpc/fake_stream.h"

namespace gatehouse::etcd {
namespace {

using Kind = Credentials::Kind;
using Chosen = std::pair<Kind, std::string>;

template <typename Row, typename... Columns>
concept CompilesWith = requires(Columns... columns) {
  Row{columns...};
};

static_assert(CompilesWith<Rpc, std::string_view, Permission>);
static_assert(!CompilesWith<Rpc, std::string_view>);
static_assert(CompilesWith<HttpRoute, std::string_view, HttpPermission>);
static_assert(!CompilesWith<HttpRoute, std::string_view>);

Chosen with_certificate(const http::Headers& headers, bool verified = true) {
  rpc::testing::FakeServerStream stream;
  stream.head = {"POST", "/", "https", "localhost", headers};
  stream.from.certificate_verified = verified;
  stream.from.certificate_common_name = "root";
  const Credentials credentials = credentials_of(stream);
  return {credentials.kind, std::string(credentials.value)};
}

TEST(Credentials, FollowOneOrder) {
  EXPECT_EQ(with_certificate({}, /*verified=*/false), Chosen(Kind::kNone, ""));
  EXPECT_EQ(with_certificate({}), Chosen(Kind::kCertificate, "root"));
  EXPECT_EQ(with_certificate({{"authorization", ""}}), Chosen(Kind::kToken, ""));
  EXPECT_EQ(with_certificate({{"authorization", "bearer  t"}}), Chosen(Kind::kToken, "t"));
  EXPECT_EQ(with_certificate({{"authorization", "BASIC  "}}), Chosen(Kind::kPassword, ""));
  EXPECT_EQ(with_certificate({{"authorization", "Basic YTpi"}, {"grpc-metadata-token", "t"}}),
            Chosen(Kind::kToken, "t"));
}

TEST(Credentials, TheTokenHeaderCountsInGrpcOnly) {
  EXPECT_EQ(with_certificate({{"token", "t"}}), Chosen(Kind::kCertificate, "root"));
  EXPECT_EQ(
      with_certificate(
          {{"content-type", "application/grpc"}, {"authorization", "a"}, {"token", "Bearer t"}}),
      Chosen(Kind::kToken, "t"));
}

TEST(RpcRoutesDeathTest, HandlersAndRowsMustMatch) {
  rpc::Server server;
  const auto add = [&](std::string_view service, std::string_view name) {
    server.add({std::string(service), std::string(name)}, [](rpc::ServerCall&) { return nullptr; });
  };
  for (const Rpc& row : all_rpcs()) add(row.service(), row.name());
  EXPECT_DEATH(check_rpc_routes(server), "Usage/Top");
  for (const Rpc& row : extension_rpcs()) add(row.service(), row.name());
  add("grpc.health.v1.Health", "Check");
  check_rpc_routes(server);
  add("gatehousepb.Usage", "Unlisted");
  EXPECT_DEATH(check_rpc_routes(server), "Usage/Unlisted");
}

TEST(HttpRoutes, MatchWholeSegmentsAndTheProgram) {
  for (const char* path : {"", "/", "/v33", "/debugger", "/metrics/x", "/ui/x", "/services"}) {
    EXPECT_EQ(find_http_route(ServedBy::kMember, path), nullptr) << path;
  }
  EXPECT_NE(find_http_route(ServedBy::kProxy, "/services"), nullptr);
  EXPECT_TRUE(find_http_route(ServedBy::kMember, "/debug/vars")->permission ==
              HttpPermission::kPublic);
  EXPECT_TRUE(find_http_route(ServedBy::kMember, "/debug/vars/x")->permission ==
              HttpPermission::kLocalAsCaller);
}

}  // namespace
}  // namespace gatehouse::etcd
