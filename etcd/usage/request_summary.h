// What accounting and the audit log read from encoded requests. Values and passwords are never
// read. Malformed input gives a partial result. Pure; any thread.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

namespace google::protobuf {
class Descriptor;
}

namespace gatehouse::usage {

enum class Category : uint8_t { kRead, kWrite, kAdmin };

struct MethodInfo {
  enum class Shape : uint8_t { kNoKey, kKey, kLeaderKey, kTxn, kWatch, kAlarm, kLogin };

  // `path` is "/etcdserverpb.KV/Put". A method that etcd/rpcs.cc lacks counts as administration.
  explicit MethodInfo(std::string_view path);

  std::string name;  // "KV/Put"
  Shape shape = Shape::kNoKey;
  Category category = Category::kAdmin;  // unless the request shows that it only reads
  bool streams = false;
  bool grants_lease = false;
  bool has_header = false;                                // in its responses
  const google::protobuf::Descriptor* request = nullptr;  // null if it is not known
};

// The cheap part, for every request.
struct RequestSummary {
  std::string_view key;  // the first one; a view into the request
  Category category = Category::kRead;
  bool creates_watch = false;
};
RequestSummary summarize(const MethodInfo& method, std::string_view request);

// The part that only the audit log needs.
struct RequestDetails {
  static constexpr size_t kMaxKeys = 1024;
  static constexpr size_t kMaxKeyBytes = 1024;

  struct Key {
    std::string op;  // within a transaction: "compare", "success.put", "failure.txn.success.range"
    std::string key;
    std::string range_end;
  };
  std::vector<Key> keys;
  std::map<std::string_view, std::string> arguments;  // by field name; IDs are hexadecimal
  bool truncated = false;
};
RequestDetails details_of(const MethodInfo& method, std::string_view request);

// The last occurrence of a field, as protobuf decodes it.
std::string_view bytes_field(std::string_view message, uint32_t number);
uint64_t integer_field(std::string_view message, uint32_t number);

}  // namespace gatehouse::usage
