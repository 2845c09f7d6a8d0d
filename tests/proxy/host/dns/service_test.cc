#include "proxy/host/dns/service.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace gatehouse::dns {
namespace {

using ::testing::HasSubstr;

TEST(Service, HasSkyDnssFields) {
  const Result<Service> service = parse_service(
      R"( {"host":"10.0.0.1","port":8080,"priority":20,"weight":50,"text":"a\"b","ttl":60,)"
      R"("group":"blue","mail":true,"targetstrip":2,"other":{"deep":[1,null]}} )");
  ASSERT_TRUE(service.ok()) << service.status().to_string();
  EXPECT_EQ(service->address, std::string("\x0a\0\0\x01", 4));
  EXPECT_FALSE(service->name);
  EXPECT_EQ(service->port, 8080);
  EXPECT_EQ(service->priority, 20);
  EXPECT_EQ(service->weight, 50U);
  EXPECT_EQ(service->text, "a\"b");
  EXPECT_EQ(service->ttl_s, 60U);
  EXPECT_EQ(service->group, "blue");
  EXPECT_TRUE(service->mail);
  EXPECT_EQ(service->target_strip, 2U);
}

TEST(Service, HasSkyDnssDefaults) {
  // Zero is what Go leaves out.
  for (const char* json : {"{}", R"({"host":null,"priority":0,"weight":0,"ttl":0,"mail":false})"}) {
    const Result<Service> service = parse_service(json);
    ASSERT_TRUE(service.ok()) << service.status().to_string();
    EXPECT_FALSE(service->has_host());
    EXPECT_EQ(service->priority, 10);
    EXPECT_EQ(service->weight, 100U);
    EXPECT_EQ(service->ttl_s, 300U);
  }
}

TEST(Service, IsReadAsItsUsersWriteIt) {
  const Result<Service> service = parse_service(R"({"Host":"DB.example.com.","TTL":"60"})");
  ASSERT_TRUE(service.ok()) << service.status().to_string();
  EXPECT_EQ(service->name, Name::parse("db.example.com"));
  EXPECT_EQ(service->ttl_s, 60U);
  EXPECT_EQ(parse_service(R"({"host":"fd00::1"})")->address.size(), 16U);
}

TEST(Service, IsJsonInUtf8) {
  EXPECT_EQ(parse_service("{\"port\":7}\r\n")->port, 7);
  EXPECT_FALSE(parse_service("\xef\xbb\xbf{\"port\":7}").ok());
}

TEST(Service, ReadsTheRecordsOfFrameworks) {
  for (const char* value : {R"({"Op":0,"Addr":"10.0.0.5:80","Metadata":null})", "10.0.0.5:80",
                            "10.0.0.5:80\n", R"({"host":"10.0.0.5","port":80,"Addr":"other:1"})"}) {
    const Result<Service> service = parse_service(value);
    ASSERT_TRUE(service.ok()) << value;
    EXPECT_EQ(service->host, "10.0.0.5");
    EXPECT_EQ(service->port, 80);
  }
  EXPECT_EQ(parse_service("[fd00::1]:80")->address.size(), 16U);
  for (const char* value : {R"({"Addr":"unix:/run/x"})", ":80", "a..b:80", "some text:80"}) {
    EXPECT_FALSE(parse_service(value).ok()) << value;
  }
}

TEST(Service, ErrorsNameTheField) {
  const struct {
    const char* json;
    const char* error;
  } cases[] = {
      {"", "expected"},
      {"[]", "expected '{'"},
      {"{} {}", "unexpected data after the object"},
      {R"({"host":1})", "host must be a string"},
      {R"({"host":"a..b"})", "host is neither an IP address nor a name"},
      {R"({"port":65536})", "port must be a number from 0 to 65535"},
      {R"({"port":-1})", "port must be a number"},
      {R"({"ttl":1.5})", "ttl must be a number"},
      {R"({"ttl":"1m"})", "ttl must be a number"},
      {R"({"ttl":""})", "ttl must be a number"},
      {R"({"ttl":2147483648})", "ttl must be a number"},
      {R"({"mail":"yes"})", "expected a value"},
      {R"({"host":"10.0.0.1",})", "expected a field name"},
  };
  for (const auto& each : cases) {
    const Result<Service> service = parse_service(each.json);
    ASSERT_FALSE(service.ok()) << each.json;
    EXPECT_THAT(service.status().message(), HasSubstr(each.error)) << each.json;
  }
}

}  // namespace
}  // namespace gatehouse::dns
