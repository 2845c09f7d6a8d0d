#include "etcd/usage/request_summary.h"

#include <gtest/gtest.h>

#include <set>

#include "common/codec/proto_fields.h"
#include "etcd/rpcs.h"
#include "etcd/usage/audit_entry.h"
#include "proto/rpc.pb.h"

namespace gatehouse::usage {
namespace {

// Every text field holds its own name.
std::string filled_request(const google::protobuf::Descriptor& type, int depth = 0) {
  std::string bytes;
  for (int i = 0; i < type.field_count() && depth < 6; ++i) {
    const auto& field = *type.field(i);
    const auto* nested = field.message_type();
    codec::append_bytes_field(
        bytes, static_cast<uint32_t>(field.number()),
        nested ? filled_request(*nested, depth + 1) : '(' + std::string(field.name()) + ')');
  }
  return bytes;
}

TEST(RequestDetails, NoMethodRevealsValuesOrPasswords) {
  std::set<std::string> logged;
  for (const etcd::Rpc& rpc : etcd::all_rpcs()) {
    const MethodInfo method(rpc.path);
    ASSERT_NE(method.request, nullptr) << rpc.path;
    AuditEntry entry;
    entry.request = details_of(method, filled_request(*method.request));
    const std::string line = audit_line(entry);
    for (size_t at = 0; (at = line.find('(', at)) != std::string::npos;) {
      ++at;
      logged.insert(line.substr(at, line.find(')', at) - at));
    }
  }
  EXPECT_EQ(logged, (std::set<std::string>{"key", "name", "peerURLs", "range_end", "role", "user",
                                           "version"}));
}

TEST(RequestSummary, FindsAWriteAtAnyDepth) {
  const MethodInfo method("/etcdserverpb.KV/Txn");
  for (const int depth : {0, 1, 80}) {
    etcdserverpb::TxnRequest txn;
    txn.add_success()->mutable_request_range()->set_key("read");
    EXPECT_EQ(summarize(method, txn.SerializeAsString()).category, Category::kRead);
    etcdserverpb::TxnRequest* inner = &txn;
    for (int i = 0; i < depth; ++i) inner = inner->add_failure()->mutable_request_txn();
    inner->add_success()->mutable_request_delete_range()->set_key("gone");
    const std::string bytes = txn.SerializeAsString();
    EXPECT_EQ(summarize(method, bytes).category, Category::kWrite);
    const RequestDetails details = details_of(method, bytes);
    EXPECT_EQ(details.truncated, depth == 80);
    if (depth != 1) continue;
    EXPECT_EQ(summarize(method, bytes).key, "gone");
    EXPECT_EQ(details.keys.back().op, "failure.txn.success.delete_range");
  }
}

TEST(RequestSummary, TakesTheLastOfRepeatedKeysAsProtobufDoes) {
  const MethodInfo method("/etcdserverpb.KV/Put");
  std::string put;
  codec::append_bytes_field(put, 1, "first");
  codec::append_bytes_field(put, 1, "last");
  EXPECT_EQ(summarize(method, put).key, "last");
  EXPECT_EQ(details_of(method, put).keys.at(0).key, "last");
}

}  // namespace
}  // namespace gatehouse::usage
