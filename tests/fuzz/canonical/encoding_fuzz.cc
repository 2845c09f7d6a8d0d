// The canonical encoding is stable, survives a proxy, and equals what libprotobuf writes.
#include <optional>
#include <string>

#include "common/base/check.h"
#include "etcd/canonical/encoding.h"
#include "proto/rpc.pb.h"

namespace {

using namespace gatehouse::canonical;

std::optional<std::string> encode(const Schema& schema, Purpose purpose, const std::string& input) {
  std::string output;
  const Form form = canonicalize(schema, purpose, input, output);
  if (form == Form::kMalformed) return std::nullopt;
  if (form == Form::kCanonical) return input;
  std::string unused;
  CHECK(output != input && canonicalize(schema, purpose, output, unused) == Form::kCanonical);
  return output;
}

template <typename Message>
void check(const char* path, const std::string& input) {
  const Schema& schema = *request_schema(path);
  const auto forwarded = encode(schema, Purpose::kForward, input);
  const auto executed = encode(schema, Purpose::kExecute, input);
  if (!executed) return;
  CHECK(forwarded && encode(schema, Purpose::kExecute, *forwarded) == executed);
  Message message;
  if (!message.ParseFromString(input)) return;  // it has lower limits for tags and nesting
  message.DiscardUnknownFields();
  CHECK(message.SerializeAsString() == *executed);
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const std::string input(reinterpret_cast<const char*>(data), size);
  check<etcdserverpb::TxnRequest>("/etcdserverpb.KV/Txn", input);
  check<etcdserverpb::WatchRequest>("/etcdserverpb.Watch/Watch", input);
  check<etcdserverpb::AuthUserAddRequest>("/etcdserverpb.Auth/UserAdd", input);
  check<etcdserverpb::MemberUpdateRequest>("/etcdserverpb.Cluster/MemberUpdate", input);
  return 0;
}
