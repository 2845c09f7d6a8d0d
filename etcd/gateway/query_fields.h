// QueryFields: request fields that are given in the URL of a KV, Watch or Lease call.
//
//   POST /v3/kv/range?key=/jobs/&prefix&keys_only&limit=10
//
// Any scalar field can be a parameter; for a watch, those of create_request. Keys and values are
// percent-encoded, not base64. A field in the body takes precedence. `prefix` and `from_key` set
// range_end.
//
//   the body                 unusable parameter   unknown parameter or field, HTTP precondition
//   is complete              ignored, as in etcd  ignored
//   needs the URL, a read    refused              ignored
//   needs the URL, a write   refused              refused
//
// A body is complete if it has the request's first field: the key, ID, TTL or revision. A delete
// that takes its range from the URL needs the URL even then. An invalid value is refused beside a
// complete body too, if a valid one would change a write or select the data of a read.
//
// Immutable; any thread.
#pragma once

#include <map>
#include <string>
#include <string_view>

#include "common/base/status.h"
#include "common/http/headers.h"
#include "etcd/transcode/route_table.h"

namespace gatehouse::gateway {

class QueryFields {
 public:
  static QueryFields parse(const transcode::Route& route, std::string_view query,
                           const http::Headers& headers);

  // Adds the fields to `request`, which is the body `json` encoded for that route. InvalidArgument
  // if the request is refused.
  Status apply(std::string_view json, std::string& request) const;

 private:
  Status add(std::string_view given, const std::string& value, bool empty_assignment);
  void note_unusable(std::string_view name, const Status& why);
  Status check(std::string_view json, std::string_view message) const;
  Status merge(std::string& message) const;

  const google::protobuf::Message* type_ = nullptr;  // of the message that has the fields
  std::string encoded_;
  Status unusable_;                  // a parameter that does not fit its field or route
  Status dropped_;                   // something that a write would not obey
  std::map<int, Status> essential_;  // invalid values that cannot be ignored, by field number
  bool prefix_ = false;
  bool from_key_ = false;
};

}  // namespace gatehouse::gateway
