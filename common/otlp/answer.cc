#include "common/otlp/answer.h"

#include <algorithm>
#include <ctime>

#include "common/base/ascii.h"
#include "common/codec/proto_fields.h"

namespace gatehouse::otlp {

namespace {

constexpr uint64_t kMaxWaitMs = uint64_t{60} * 60 * 1000;
constexpr std::string_view kRetryInfo = "/google.rpc.RetryInfo";

uint64_t in_ms(int64_t seconds, int64_t nanos) {
  if (seconds < 0 || nanos < 0) return 0;
  if (seconds >= static_cast<int64_t>(kMaxWaitMs / 1000)) return kMaxWaitMs;
  return static_cast<uint64_t>(seconds * 1000 + nanos / 1'000'000);
}

// The bytes of a field, "" where there is none.
std::string_view field(std::string_view message, uint32_t number) {
  std::string_view found;
  codec::ProtoFields fields(message);
  while (fields.next()) {
    if (fields.number() == number && fields.is_bytes()) found = fields.bytes();
  }
  return found;
}

// google.rpc.Status{3: details, each an Any{1: type_url, 2: value}}, of which one may be a
// RetryInfo{1: retry_delay{1: seconds, 2: nanos}}.
std::optional<uint64_t> retry_delay_ms(const rpc::Metadata& trailing) {
  const auto status = rpc::find(trailing, "grpc-status-details-bin");
  if (!status) return std::nullopt;
  codec::ProtoFields details(*status);
  while (details.next()) {
    if (details.number() != 3 || !details.is_bytes()) continue;
    if (!field(details.bytes(), 1).ends_with(kRetryInfo)) continue;
    int64_t seconds = 0;
    int64_t nanos = 0;
    codec::ProtoFields delay(field(field(details.bytes(), 2), 1));
    while (delay.next()) {
      if (delay.number() == 1) seconds = delay.int64();
      if (delay.number() == 2) nanos = delay.int64();
    }
    return in_ms(seconds, nanos);
  }
  return std::nullopt;
}

// ExportTraceServiceResponse{1: partial_success{1: rejected_spans, 2: error_message}}
Verdict taken(std::string_view response) {
  Verdict verdict;
  codec::ProtoFields partial(field(response, 1));
  while (partial.next()) {
    if (partial.number() == 1 && partial.is_varint()) verdict.refused_spans = partial.uint64();
    if (partial.number() == 2 && partial.is_bytes()) verdict.why = partial.bytes();
  }
  return verdict;
}

Verdict refused(std::string why) {
  Verdict verdict;
  verdict.refused_spans = UINT64_MAX;
  verdict.why = std::move(why);
  return verdict;
}

Verdict again(std::optional<uint64_t> wait_ms, std::string why) {
  Verdict verdict;
  verdict.again = true;
  verdict.wait_ms = wait_ms;
  verdict.why = std::move(why);
  return verdict;
}

// RFC 9110 section 10.2.3: seconds, or a date.
std::optional<uint64_t> retry_after_ms(const std::string& text, int64_t unix_seconds) {
  if (const auto seconds = ascii::parse_integer<int64_t>(text)) return in_ms(*seconds, 0);
  std::tm date{};
  if (strptime(text.c_str(), "%a, %d %b %Y %H:%M:%S GMT", &date) == nullptr) return std::nullopt;
  return in_ms(std::max<int64_t>(timegm(&date) - unix_seconds, 0), 0);
}

}  // namespace

Verdict verdict_of(const rpc::CallResult& result, std::string_view response) {
  if (result.status.ok()) return taken(response);
  const std::optional<uint64_t> delay = retry_delay_ms(result.trailing);
  switch (result.status.code()) {
    case StatusCode::kCanceled:
    case StatusCode::kDeadlineExceeded:
    case StatusCode::kAborted:
    case StatusCode::kOutOfRange:
    case StatusCode::kUnavailable:
    case StatusCode::kDataLoss:
      return again(delay, result.status.message());
    case StatusCode::kResourceExhausted:
      if (delay) return again(delay, result.status.message());
      [[fallthrough]];
    default:
      return refused(result.status.message());
  }
}

Verdict verdict_of(const httpio::Response& response, int64_t unix_seconds) {
  if (response.status / 100 == 2) return taken(response.body);
  std::string why = "answered with status " + std::to_string(response.status);
  // The body of an error is a google.rpc.Status.
  if (response.content_type.starts_with("application/x-protobuf")) {
    if (const std::string_view message = field(response.body, 2); !message.empty()) {
      why.append(": ").append(message);
    }
  }
  switch (response.status) {
    case 429:
    case 502:
    case 503:
    case 504:
      return again(retry_after_ms(std::string(response.headers.get("retry-after").value_or("")),
                                  unix_seconds),
                   std::move(why));
    default:
      return refused(std::move(why));
  }
}

}  // namespace gatehouse::otlp
