#include <gtest/gtest.h>

#include <string>
#include <utility>
#include <vector>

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
static_assert(CompilesWith<HttpRoute, std::vector<std::string_view>, HttpMethods, HttpPermission>);
static_assert(!CompilesWith<HttpRoute, std::vector<std::string_view>, HttpMethods>);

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
  EXPECT_DEATH(check_rpc_routes(server), "Autopilot/Status");
  for (const Rpc& row : extension_rpcs()) add(row.service(), row.name());
  add("grpc.health.v1.Health", "Check");
  check_rpc_routes(server);
  add("gatehousepb.Usage", "Unlisted");
  EXPECT_DEATH(check_rpc_routes(server), "Usage/Unlisted");
}

using enum HttpMethods;
using enum HttpPermission;
using Table = HttpRoutes<int>;

std::unique_ptr<http::StreamHandler> respond(http::ServerStream& stream, int status) {
  return web::answer_now(stream, {.status = status});
}

TEST(HttpRoutes, OnlyTheDeclaredMethodsReachTheHandler) {
  const auto statuses = [](HttpMethods methods, bool disabled = false) {
    const Table table{{{{"/a"}, methods, kPublic, {.disabled = disabled}}, respond}};
    std::vector<int> all;
    for (const char* method : {"GET", "HEAD", "POST"}) {
      rpc::testing::FakeServerStream stream;
      stream.head = {method, "/a", "http", "localhost", {}};
      const auto handler = table.find("/a")->start(stream, web::Cors::any(), 200);
      if (handler) handler->on_end({});
      all.push_back(handler ? stream.status : 404);
    }
    return all;
  };
  EXPECT_EQ(statuses(kAny), std::vector({200, 200, 200}));
  EXPECT_EQ(statuses(kGet), std::vector({200, 405, 405}));
  EXPECT_EQ(statuses(kGetOrHead), std::vector({200, 200, 405}));
  EXPECT_EQ(statuses(kGetOr404), std::vector({200, 404, 404}));
  EXPECT_EQ(statuses(kGet, /*disabled=*/true), std::vector({404, 404, 404}));
}

TEST(HttpRoutesDeathTest, AFaultyTableAborts) {
  const Table::Row subtree{{{"/a/*"}, kAny, kPublic}, respond};
  const Table::Row hidden{{{"/a/secret"}, kAny, kLocalAsCaller}, respond};
  const Table::Row incomplete{{{"/b"}, kAny, kPublic}, nullptr};
  const Table::Row exposed{{{"/keys"}, kAny, kAsCaller, {.metrics_port = true}}, respond};
  EXPECT_DEATH(Table({subtree, hidden}), "/a/secret");
  EXPECT_DEATH(Table({subtree, incomplete}), "handler");
  EXPECT_DEATH(Table({subtree, exposed}), "/keys");
}

}  // namespace
}  // namespace gatehouse::etcd
