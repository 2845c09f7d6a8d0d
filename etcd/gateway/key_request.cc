#include "etcd/gateway/key_request.h"

#include <algorithm>
#include <chrono>
#include <set>

#include "common/base/ascii.h"
#include "common/base/duration.h"
#include "common/web/answer.h"
#include "common/web/parameters.h"

namespace gatehouse::gateway {
namespace {

// Each tag of a write costs a comparison or a transaction.
constexpr size_t kMaxEntityTags = 32;

Status parse_tags(const http::Headers& headers, const std::string& name,
                  std::optional<EntityTags>& tags) {
  if (!headers.get(name)) return Status();
  const std::vector<std::string_view> items = web::header_items(headers, name);
  if (items.empty() || items.size() > kMaxEntityTags) {
    return invalid_argument(name + ": expected 1 to " + std::to_string(kMaxEntityTags) + " ETags");
  }
  tags.emplace();
  for (std::string_view item : items) {
    if (item == "*") {
      tags->any = true;
      continue;
    }
    const bool weak = item.starts_with("W/");
    if (weak) item.remove_prefix(2);
    if (item.size() < 2 || !item.starts_with('"') || !item.ends_with('"')) {
      return invalid_argument(name + ": expected * or an ETag with its quotes, such as \"42\"");
    }
    if (weak && name == "if-match") continue;  // which requires the strong comparison
    const int64_t revision =
        ascii::parse_integer<int64_t>(item.substr(1, item.size() - 2)).value_or(0);
    if (revision > 0 && entity_tag(revision) == item) tags->revisions.push_back(revision);
  }
  return Status();
}

// Returns 0 if the text is neither a number nor a duration.
int64_t parse_ttl_seconds(const std::string& text) {
  if (const std::optional<int64_t> seconds = ascii::parse_integer<int64_t>(text)) return *seconds;
  const Result<std::chrono::nanoseconds> duration = parse_duration(text);
  return duration.ok() ? std::chrono::ceil<std::chrono::seconds>(*duration).count() : 0;
}

Status parse_key_parameter(const std::string& name, const std::string& value, KeyRequest& request) {
  const bool get = request.method == KeyRequest::Method::kGet;
  const bool put = request.method == KeyRequest::Method::kPut;
  const auto expected = [&](const char* what) {
    return invalid_argument(name + "=" + value + ": expected " + what);
  };
  if (name == "key") {
    request.key = value;
  } else if (get && name == "revision") {
    request.revision = ascii::parse_integer<int64_t>(value).value_or(-1);
    if (request.revision < 0) return expected("a revision number");
  } else if (get && name == "serializable") {
    const Result<bool> flag = web::parse_flag(name, value);
    if (!flag.ok()) return flag.status();
    request.serializable = *flag;
  } else if (put && name == "ttl") {
    request.ttl_s = parse_ttl_seconds(value);
    if (request.ttl_s <= 0) return expected("a positive number of seconds or a duration like 5m");
  } else if (put && name == "lease") {
    request.lease = ascii::parse_integer<int64_t>(value).value_or(0);
    if (request.lease == 0) return expected("a lease ID in decimal");
  } else {
    return invalid_argument("unknown parameter \"" + name +
                            "\"; GET takes key, revision and serializable, PUT takes key, ttl "
                            "and lease, and DELETE takes key");
  }
  return Status();
}

}  // namespace

std::string entity_tag(int64_t mod_revision) { return '"' + std::to_string(mod_revision) + '"'; }

bool EntityTags::matches(int64_t mod_revision) const {
  return any || std::find(revisions.begin(), revisions.end(), mod_revision) != revisions.end();
}

Result<KeyRequest> parse_key_request(const http::RequestHead& head) {
  KeyRequest request;
  if (head.method == "PUT") {
    request.method = KeyRequest::Method::kPut;
  } else if (head.method == "DELETE") {
    request.method = KeyRequest::Method::kDelete;
  } else if (head.method != "GET" && head.method != "HEAD") {
    return Status(StatusCode::kUnimplemented, "method not allowed; use GET, PUT or DELETE");
  }
  std::set<std::string_view> seen;
  for (const auto& [name, value] : web::query_pairs(web::query_of(head))) {
    if (name.empty() && value.empty()) continue;
    if (!seen.insert(name).second) return invalid_argument(std::string(name) + " is given twice");
    GATEHOUSE_RETURN_IF_ERROR(parse_key_parameter(std::string(name), value, request));
  }
  if (request.key.empty()) return invalid_argument("key is required, as in /v3/key?key=/motd");
  if (request.ttl_s != 0 && request.lease != 0) {
    return invalid_argument("ttl and lease exclude each other");
  }
  // Ignoring these would store something other than the value that the client means.
  if (head.headers.get("content-range") ||
      head.headers.get("content-encoding").value_or("identity") != "identity") {
    return invalid_argument("send the whole value, without Content-Range or Content-Encoding");
  }
  // If-Match supersedes it (RFC 9110 section 13.1.4).
  if (request.method != KeyRequest::Method::kGet && head.headers.get("if-unmodified-since") &&
      !head.headers.get("if-match")) {
    return invalid_argument("if-unmodified-since: keys have no modification time; use If-Match");
  }
  GATEHOUSE_RETURN_IF_ERROR(parse_tags(head.headers, "if-match", request.if_match));
  GATEHOUSE_RETURN_IF_ERROR(parse_tags(head.headers, "if-none-match", request.if_none_match));
  return request;
}

}  // namespace gatehouse::gateway
