#include "proxy/advertise/record.h"

#include <gtest/gtest.h>

namespace gatehouse::advertise {
namespace {

// As `etcd grpc-proxy start --resolver-prefix` of 3.7 writes it.
TEST(Record, IsEtcds) {
  EXPECT_EQ(record_key("___grpc_proxy_endpoint", "127.0.0.1:33390"),
            "___grpc_proxy_endpoint/127.0.0.1:33390");
  EXPECT_EQ(record_value("127.0.0.1:33390", "vm"),
            R"({"Op":0,"Addr":"127.0.0.1:33390","Metadata":"{\"name\":\"vm\"}"})");
}

TEST(Record, AddressesAreReadBack) {
  EXPECT_EQ(record_address(record_value("a:1", "a \"host\"")), "a:1");
  EXPECT_EQ(record_address(R"({"Addr":"b:1","Metadata":{"any":["thing"]},"Op":0})"), "b:1");
  EXPECT_EQ(record_address("{\"Addr\":\"c:1\"}\r\n"), "c:1");
  for (const char* none : {"", "{}", "text", R"({"Addr":5})", R"({"Addr":""})", R"([{"Addr":"a"}])"}) {
    EXPECT_EQ(record_address(none), std::nullopt) << none;
  }
}

}  // namespace
}  // namespace gatehouse::advertise
