// QueryFields: request fields that are given in the URL of a KV, Watch or Lease call.
//
//   POST /v3/kv/range?key=/jobs/&prefix&keys_only&limit=10
//
// Any scalar field can be a parameter; for a watch, those of create_request. Keys and values are
// percent-encoded, not base64. `prefix` and `from_key` set range_end. `after` makes a read begin
// after that key, for the next page.
//
// Every part of the URL takes effect, or the request is refused: for a parameter that is unknown,
// repeated, invalid or also in the body, and for an HTTP precondition.
//
// A body is complete if it has the request's first field: the key, ID, TTL or revision. etcd would
// carry it out and ignore the URL, so a write with a complete body takes no field from there.
//
// Immutable; any thread.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "common/base/status.h"
#include "common/http/headers.h"
#include "etcd/transcode/json_input.h"
#include "etcd/transcode/route_table.h"

namespace gatehouse::gateway {

class QueryFields {
 public:
  static QueryFields parse(const transcode::Route& route, std::string_view query,
                           const http::Headers& headers);

  // How to read the body. A URL with fields or with `encoding` is not meant for etcd's gateway, so
  // no client relies on its leniency there.
  transcode::Surplus surplus() const {
    return has_encoding_ || !first_field_.empty() ? transcode::Surplus::kRefuse
                                                  : transcode::Surplus::kSkip;
  }

  // Adds the fields to `request`, which is the body encoded for that route. InvalidArgument if the
  // request is refused.
  Status apply(std::string& request) const;

 private:
  Status read(std::string_view query);
  Status add(std::string_view given, const std::string& value, bool empty_assignment);
  Status check(std::string_view message) const;
  Status merge(std::string& message) const;

  const google::protobuf::Message* type_ = nullptr;  // of the message that has the fields
  Status refusal_;                                   // whatever the body is
  std::string first_field_;  // the first parameter that sets a field; empty if none does
  std::string encoded_;
  bool has_encoding_ = false;
  bool prefix_ = false;
  bool from_key_ = false;
  std::optional<std::string> after_;
};

}  // namespace gatehouse::gateway
