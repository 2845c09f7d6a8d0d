#include "common/http/request_rules.h"

#include <nghttp2/nghttp2.h>

#include <charconv>

#include "common/base/ascii.h"
#include "common/http/fields.h"

namespace gatehouse::http {
namespace {

// nghttp2's checks of characters.
using Check = int (*)(const uint8_t*, size_t);
bool passes(Check check, std::string_view text) {
  return check(reinterpret_cast<const uint8_t*>(text.data()), text.size()) != 0;
}

bool is_path(std::string_view text) {
  return (text.starts_with('/') || text == "*") && passes(nghttp2_check_path, text);
}

}  // namespace

void RequestRules::take_field(std::string_view name, std::string_view value) {
  if (broken_ != nullptr) return;
  if (name.starts_with(':')) {
    broken_ = check_pseudo_field(name, value);
  } else {
    in_fields_ = true;
    broken_ = check_field(name, value);
  }
}

const char* RequestRules::once(Once field, bool good) {
  if (has(field)) return "a field twice that is there once";
  seen_ |= field;
  return good ? nullptr : "a field with a value that it cannot have";
}

const char* RequestRules::check_pseudo_field(std::string_view name, std::string_view value) {
  if (in_fields_) return "a pseudo-header field behind others";
  if (name == ":path") return once(kPath, is_path(value));
  if (name == ":method") {
    connect_ = value == "CONNECT";
    return once(kMethod, is_token(value));
  }
  if (name == ":scheme") return once(kScheme, is_token(value));
  if (name == ":authority") return once(kAuthority, passes(nghttp2_check_authority, value));
  return "a pseudo-header field that no request has";
}

const char* RequestRules::check_field(std::string_view name, std::string_view value) {
  if (!passes(nghttp2_check_header_name, name)) return "a field name that is none";
  if (!passes(nghttp2_check_header_value_rfc9113, value)) return "a field value that is none";
  if (is_connection_specific(name)) return "a field about an HTTP/1 connection";
  if (name == "te" && !ascii::equals_ignoring_case(value, "trailers")) {
    return "te other than trailers";
  }
  if (in_trailers_) return nullptr;
  if (name == "host") return once(kHost, passes(nghttp2_check_authority, value));
  if (name == "content-length") {
    const char* const end = value.data() + value.size();
    const auto [stop, error] = std::from_chars(value.data(), end, content_length_);
    return once(kContentLength, error == std::errc() && stop == end);
  }
  return nullptr;
}

const char* RequestRules::check_head() const {
  if (connect_) {
    const bool good = has(kAuthority) && (seen_ & (kScheme | kPath)) == 0;
    return good ? nullptr : "CONNECT to no authority, or to more";
  }
  if (!has(kMethod | kScheme | kPath)) return "no :method, :scheme or :path";
  return has(kAuthority) || has(kHost) ? nullptr : "no :authority";
}

void RequestRules::end_fields(bool end_stream) {
  if (broken_ == nullptr && in_trailers_ && !end_stream) broken_ = "trailers that are not the end";
  if (broken_ == nullptr && !in_trailers_) broken_ = check_head();
  in_trailers_ = true;
  in_fields_ = true;  // no pseudo-header field comes any more
}

void RequestRules::take_body(size_t bytes) {
  body_bytes_ += bytes;
  if (broken_ == nullptr && has(kContentLength) && body_bytes_ > content_length_) {
    broken_ = "more than its content-length";
  }
}

void RequestRules::end_body() {
  if (broken_ == nullptr && has(kContentLength) && body_bytes_ < content_length_) {
    broken_ = "less than its content-length";
  }
}

}  // namespace gatehouse::http
