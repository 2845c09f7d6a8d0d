// No value of a credentials header lets the certificate count, and no path matches a foreign route.
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "common/base/check.h"
#include "etcd/access/credentials.h"
#include "etcd/access/http_routes.h"
#include "tests/common/rpc/fake_stream.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace gatehouse;
  const std::string_view text(reinterpret_cast<const char*>(data), size);
  for (const char* name : {"authorization", "grpc-metadata-token", "grpc-metadata-authorization"}) {
    rpc::testing::FakeServerStream stream;
    stream.head = {"GET", "/", "https", "localhost", {}};
    stream.head.headers.add(name, text);
    stream.from.certificate_verified = true;
    const etcd::Credentials credentials = etcd::credentials_of(stream);
    CHECK(credentials.in_header() && text.ends_with(credentials.value));
  }
  const etcd::HttpRoute route{
      {"/v2", "/v2/*"}, etcd::HttpMethods::kAny, etcd::HttpPermission::kAsCaller};
  CHECK(route.matches(text) == (text == "/v2" || text.starts_with("/v2/")));
  return 0;
}
