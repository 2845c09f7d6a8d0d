// The parameters and preconditions of a request to /v3/key (key_resource.h). Pure; any thread.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "common/base/result.h"
#include "common/http/headers.h"

namespace gatehouse::gateway {

// A key's ETag: its mod_revision in quotes.
std::string entity_tag(int64_t mod_revision);

// The value of If-Match or If-None-Match (RFC 9110 section 13.1).
struct EntityTags {
  bool any = false;                // "*"
  std::vector<int64_t> revisions;  // positive; tags that can match no key are left out

  // For a key that exists.
  bool matches(int64_t mod_revision) const;
};

struct KeyRequest {
  enum class Method : uint8_t { kGet, kPut, kDelete };

  Method method = Method::kGet;
  std::string key;            // not empty
  int64_t revision = 0;       // GET
  bool serializable = false;  // GET
  int64_t ttl_s = 0;          // PUT
  int64_t lease = 0;          // PUT
  std::optional<EntityTags> if_match;
  std::optional<EntityTags> if_none_match;
};

// Unimplemented for methods other than GET, HEAD, PUT and DELETE. InvalidArgument for a parameter
// that is unknown, repeated or malformed, and for a malformed precondition.
Result<KeyRequest> parse_key_request(const http::RequestHead& head);

}  // namespace gatehouse::gateway
