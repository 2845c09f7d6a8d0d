#include <gtest/gtest.h>

#include <string>

#include "common/codec/proto_fields.h"
#include "etcd/canonical/encoding.h"
#include "etcd/rpcs.h"

namespace gatehouse::canonical {
namespace {

std::string from_hex(std::string hex) {
  std::erase(hex, ' ');
  std::string bytes;
  for (size_t i = 0; i < hex.size(); i += 2) {
    bytes += static_cast<char>(std::stoi(hex.substr(i, 2), nullptr, 16));
  }
  return bytes;
}

Form form_of(const std::string& method, const std::string& request,
             Purpose purpose = Purpose::kExecute) {
  std::string rewritten;
  return canonicalize(*request_schema("/etcdserverpb." + method), purpose, request, rewritten);
}

void expect_rewrite(const std::string& method, const std::string& from, const std::string& to,
                    Purpose purpose = Purpose::kExecute) {
  SCOPED_TRACE(method + " " + from);
  std::string rewritten;
  EXPECT_EQ(
      canonicalize(*request_schema("/etcdserverpb." + method), purpose, from_hex(from), rewritten),
      Form::kRewritten);
  EXPECT_EQ(rewritten, from_hex(to));
  EXPECT_EQ(form_of(method, rewritten, purpose), Form::kCanonical);
}

TEST(Canonical, EveryRpcHasASchema) {
  for (const etcd::Rpc& rpc : etcd::all_rpcs())
    EXPECT_NE(request_schema(rpc.path), nullptr) << rpc.path;
}

TEST(Canonical, Scalars) {
  expect_rewrite("KV/DeleteRange", "0a0161 1200 1800", "0a0161");
  expect_rewrite("KV/DeleteRange", "0a0161 12017a 1200", "0a0161");
  expect_rewrite("KV/DeleteRange", "1807 0a0162 0a0161", "0a0161 1801");
  expect_rewrite("KV/DeleteRange", "8a808080808000 818080808000 61", "0a0161");
  expect_rewrite("KV/DeleteRange", "0a0161 1001 1a00 0b0a01620c", "0a0161");
  expect_rewrite("Maintenance/Alarm", "088080808010 18ffffffff0f", "18ffffffffffffffffff01");
  expect_rewrite("Watch/Watch", "0a05 2801 2a0100", "0a04 2a020100");
}

TEST(Canonical, MessagesAndOneofs) {
  expect_rewrite("KV/Txn", "0a04 2005 3000", "0a02 3000");
  expect_rewrite("KV/Txn", "120a 12030a0161 1203120162", "1208 1206 0a0161 120162");
  expect_rewrite("KV/Txn", "120c 12030a0161 1a00 1203120162", "1205 1203120162");
  expect_rewrite("Auth/UserAdd", "1a020800", "1a00");
}

TEST(Canonical, ForwardingLeavesUnknownFieldsAndStringsToTheMember) {
  expect_rewrite("KV/Put", "7800 0a0161 1001", "0a0161");
  expect_rewrite("KV/Put", "7800 0a0161 1001", "0a0161 7800", Purpose::kForward);
  EXPECT_EQ(form_of("Auth/RoleAdd", from_hex("0a01ff 0a0161")), Form::kMalformed);
  EXPECT_EQ(form_of("Auth/RoleAdd", from_hex("0a01ff"), Purpose::kForward), Form::kCanonical);
}

TEST(Canonical, MalformedRequests) {
  for (const char* hex : {"00", "0a05", "0c", "0b", "0b14", "0e", "0d00", "8a8080808001 00",
                          "08ffffffffffffffffff02", "1205 120108 1a00"}) {
    EXPECT_EQ(form_of("KV/Txn", from_hex(hex)), Form::kMalformed) << hex;
  }
}

TEST(Canonical, NestingIsBounded) {
  std::string txn;
  for (int depth = 0; depth <= kMaxDepth; depth += 2) {
    ASSERT_EQ(form_of("KV/Txn", txn), Form::kCanonical);
    std::string operation;
    codec::append_bytes_field(operation, 4, txn);
    txn.clear();
    codec::append_bytes_field(txn, 2, operation);
  }
  EXPECT_EQ(form_of("KV/Txn", txn), Form::kMalformed);
  EXPECT_EQ(form_of("KV/Put", std::string(500'000, '\x0b') + std::string(500'000, '\x0c')),
            Form::kMalformed);
}

}  // namespace
}  // namespace gatehouse::canonical
