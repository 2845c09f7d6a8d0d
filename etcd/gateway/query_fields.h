// QueryFields: request fields that are given in the URL of a KV, Watch or Lease call.
//
//   POST /v3/kv/range?key=/jobs/&prefix&keys_only&limit=10
//
// Any scalar field can be a parameter; for a watch, those of create_request. Keys and values are
// percent-encoded, not base64. A field in the body takes precedence. `prefix` and `from_key` set
// range_end. Other parameters are ignored, because etcd ignores all of them.
//
// Immutable; any thread.
#pragma once

#include <string>
#include <string_view>

#include "common/base/result.h"
#include "etcd/transcode/route_table.h"

namespace gatehouse::gateway {

class QueryFields {
 public:
  // InvalidArgument for a value that does not fit its field, and for `prefix` or `from_key` on a
  // route without a range.
  static Result<QueryFields> parse(const transcode::Route& route, std::string_view query);

  // Adds the fields to an encoded request of that route.
  Status apply(std::string& request) const;

 private:
  Status merge(std::string& message) const;

  const google::protobuf::Message* type_ = nullptr;  // of the message that has the fields
  std::string encoded_;
  bool prefix_ = false;
  bool from_key_ = false;
};

}  // namespace gatehouse::gateway
