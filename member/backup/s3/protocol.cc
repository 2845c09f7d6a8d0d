#include "member/backup/s3/protocol.h"

#include <expat.h>
#include <nettle/hmac.h>
#include <nettle/md5.h>

#include <algorithm>
#include <cctype>
#include <charconv>
#include <ctime>
#include <utility>

#include "common/base/hex.h"
#include "common/base/trim.h"
#include "common/codec/base64.h"
#include "common/codec/percent.h"
#include "common/codec/sha256.h"
#include "member/backup/clock.h"

namespace gatehouse::backup {
namespace {

using Digest = codec::Sha256::Digest;

constexpr size_t kMaxErrorTextBytes = 500;
// Some firewalls refuse requests without one.
constexpr std::string_view kS3UserAgent = "gatehouse";

template <typename Bytes>
Digest hmac(const Bytes& key, std::string_view text) {
  hmac_sha256_ctx context{};
  hmac_sha256_set_key(&context, key.size(), reinterpret_cast<const uint8_t*>(key.data()));
  hmac_sha256_update(&context, text.size(), reinterpret_cast<const uint8_t*>(text.data()));
  Digest digest{};
  hmac_sha256_digest(&context, digest.size(), digest.data());
  return digest;
}

std::string content_md5(std::string_view body) {
  md5_ctx context{};
  md5_init(&context);
  md5_update(&context, body.size(), reinterpret_cast<const uint8_t*>(body.data()));
  std::string digest(MD5_DIGEST_SIZE, '\0');
  md5_digest(&context, digest.size(), reinterpret_cast<uint8_t*>(digest.data()));
  return codec::base64_encode(digest);
}

// Calls `visit` at the end of each element, with its path ("/Error/Code") and its text.
using VisitElement = std::function<void(std::string_view path, const std::string& text)>;

bool parse_xml(std::string_view xml, const VisitElement& visit) {
  struct State {
    const VisitElement& visit;
    std::string path;
    std::string text;
  } state{visit, {}, {}};
  const std::unique_ptr<XML_ParserStruct, decltype(&XML_ParserFree)> parser(
      XML_ParserCreate(nullptr), XML_ParserFree);
  CHECK(parser != nullptr);
  XML_SetUserData(parser.get(), &state);
  XML_SetStartElementHandler(parser.get(), [](void* data, const char* name, const char**) {
    static_cast<State*>(data)->path.append("/").append(name);
    static_cast<State*>(data)->text.clear();
  });
  XML_SetCharacterDataHandler(parser.get(), [](void* data, const char* text, int size) {
    static_cast<State*>(data)->text.append(text, static_cast<size_t>(size));
  });
  XML_SetEndElementHandler(parser.get(), [](void* data, const char*) {
    State& self = *static_cast<State*>(data);
    self.visit(self.path, self.text);
    self.path.resize(self.path.rfind('/'));
  });
  return XML_Parse(parser.get(), xml.data(), static_cast<int>(xml.size()), XML_TRUE) ==
         XML_STATUS_OK;
}

std::optional<uint64_t> parse_http_date(const std::string& text) {
  tm parts{};
  if (strptime(text.c_str(), "%a, %d %b %Y %H:%M:%S GMT", &parts) == nullptr) return std::nullopt;
  const time_t seconds = timegm(&parts);
  if (seconds < 0) return std::nullopt;
  return static_cast<uint64_t>(seconds) * 1000;
}

S3Error::Kind classify_s3_error(int status, std::string_view code) {
  const auto is_one_of = [code](std::initializer_list<std::string_view> codes) {
    return std::find(codes.begin(), codes.end(), code) != codes.end();
  };
  if (status == 429 || code.starts_with("SlowDown") ||
      code.find("Throttl") != std::string_view::npos ||
      is_one_of({"RequestLimitExceeded", "BandwidthLimitExceeded"})) {
    return S3Error::Kind::kThrottled;
  }
  if (is_one_of({"ExpiredToken", "TokenRefreshRequired", "InvalidToken", "InvalidTokenId",
                 "InvalidAccessKeyId", "SignatureDoesNotMatch"})) {
    return S3Error::Kind::kStaleCredentials;
  }
  // 501 is Not Implemented, and 507 is Insufficient Storage.
  if ((status >= 500 && status != 501 && status != 507) || status == 408 ||
      is_one_of({"InternalError", "RequestTimeout", "OperationAborted", "PriorRequestNotComplete",
                 "BadDigest", "IncompleteBody", "XAmzContentSHA256Mismatch",
                 "IDPCommunicationError"})) {
    return S3Error::Kind::kTransient;
  }
  return S3Error::Kind::kPermanent;
}

void redact_token(std::string& text, std::string_view token) {
  constexpr std::string_view kMask = "[token]";
  if (token.empty()) return;
  for (size_t at = text.find(token); at < kMaxErrorTextBytes;
       at = text.find(token, at + kMask.size())) {
    text.replace(at, token.size(), kMask);
  }
}

}  // namespace

httpio::OneRequest::Content sign(S3Request request, const S3Endpoint& bucket,
                                 const std::string& region, const S3Credentials& credentials,
                                 uint64_t now_ms) {
  const std::string time = format_basic_time(now_ms);
  const std::string day = time.substr(0, time.find('T'));
  const std::string scope = day + "/" + region + "/s3/aws4_request";
  const std::string body_hash = bytes_to_hex(codec::sha256(request.body));
  request.headers["host"] = bucket.host;
  // Object Lock requires a checksum, and not all servers support the x-amz-checksum headers.
  if (request.method == "PUT") request.headers["content-md5"] = content_md5(request.body);
  request.headers["x-amz-content-sha256"] = body_hash;
  request.headers["x-amz-date"] = time;
  if (!credentials.session_token.empty()) {
    request.headers["x-amz-security-token"] = credentials.session_token;
  }

  httpio::OneRequest::Content content;
  content.method = request.method;
  content.body = std::move(request.body);
  content.headers.add("user-agent", kS3UserAgent);
  content.path = bucket.path;
  if (bucket.path.empty() || !request.key.empty()) {
    content.path.append("/").append(codec::percent_encode(request.key, "-._~/"));
  }
  std::string query;
  for (const auto& [name, value] : request.query) {
    query.append(query.empty() ? "" : "&")
        .append(name)
        .append("=")
        .append(codec::percent_encode(value));
  }
  std::string canonical = content.method + "\n" + content.path + "\n" + query + "\n";
  if (!query.empty()) content.path += "?" + query;
  std::string names;
  for (const auto& [name, value] : request.headers) {
    canonical.append(name).append(":").append(value).append("\n");
    names.append(names.empty() ? "" : ";").append(name);
    content.headers.add(name, value);
  }
  canonical += "\n" + names + "\n" + body_hash;

  Digest key = hmac("AWS4" + credentials.secret_key, day);
  for (const char* part : {region.c_str(), "s3", "aws4_request"}) key = hmac(key, part);
  const Digest signature = hmac(key, "AWS4-HMAC-SHA256\n" + time + "\n" + scope + "\n" +
                                         bytes_to_hex(codec::sha256(canonical)));
  content.headers.add("authorization", "AWS4-HMAC-SHA256 Credential=" + credentials.access_key +
                                           "/" + scope + ", SignedHeaders=" + names +
                                           ", Signature=" + bytes_to_hex(signature));
  return content;
}

Result<S3Page> parse_s3_page(std::string_view xml, std::string_view prefix) {
  constexpr std::string_view kRoot = "/ListBucketResult";
  S3Page page;
  env::DirectoryEntry entry;
  bool is_listing = false;
  bool truncated = false;
  const bool parsed = parse_xml(xml, [&](std::string_view path, const std::string& text) {
    is_listing = path.starts_with(kRoot);
    if (!is_listing) return;
    path.remove_prefix(kRoot.size());
    if (path == "/IsTruncated") {
      truncated = text == "true";
    } else if (path == "/NextContinuationToken") {
      page.next_token = text;
    } else if (path == "/Contents/Size") {
      std::from_chars(text.data(), text.data() + text.size(), entry.bytes);
    } else if (path == "/Contents/Key" || path == "/CommonPrefixes/Prefix") {
      if (text.starts_with(prefix)) entry.name = text.substr(prefix.size());
    } else if (path == "/Contents" || path == "/CommonPrefixes") {
      entry.directory = entry.name.ends_with('/');
      if (entry.directory) entry.name.pop_back();
      if (!entry.name.empty()) page.entries.push_back(entry);
      entry = {};
    }
  });
  if (!parsed || !is_listing || (truncated && page.next_token.empty())) {
    return unavailable("the response is not an S3 listing; check the endpoint");
  }
  if (!truncated) page.next_token.clear();
  return page;
}

S3Error parse_s3_error(const httpio::Response& response, std::string_view token) {
  S3Error error;
  error.region = response.headers.get("x-amz-bucket-region").value_or("");
  error.server_time_ms = parse_http_date(std::string(response.headers.get("date").value_or("")));
  std::string code;
  std::string message = "HTTP " + std::to_string(response.status);
  parse_xml(response.body, [&](std::string_view path, const std::string& text) {
    if (path.ends_with("/Error/Code")) code = text;
    if (path.ends_with("/Error/Code") || path.ends_with("/Error/Message")) message += ": " + text;
    if (path == "/Error/Region" && error.region.empty()) error.region = text;
    // The Date header may be a front end's.
    if (path == "/Error/ServerTime" && parse_time(text)) error.server_time_ms = parse_time(text);
  });
  std::erase_if(message, [](unsigned char c) { return std::isprint(c) == 0; });
  redact_token(message, token);
  redact_token(message, codec::percent_encode(token));
  message.resize(std::min(message.size(), kMaxErrorTextBytes));
  if (response.status / 100 == 3) {
    message += " (redirects to other URLs are not followed; check the endpoint and AWS_REGION)";
  }
  error.kind = classify_s3_error(response.status, code);
  StatusCode status = StatusCode::kFailedPrecondition;
  if (error.kind == S3Error::Kind::kTransient || error.kind == S3Error::Kind::kThrottled) {
    status = StatusCode::kUnavailable;
  } else if (code == "NoSuchKey") {
    status = StatusCode::kNotFound;
  } else if (code == "AccessDenied") {
    status = StatusCode::kPermissionDenied;
  }
  error.status = Status(status, message);
  return error;
}

httpio::OneRequest::Content sts_request(const S3Endpoint& sts, const WebIdentity& identity,
                                        std::string_view token) {
  std::string form =
      "Action=AssumeRoleWithWebIdentity&Version=2011-06-15&RoleSessionName=" +
      codec::percent_encode(identity.session_name.empty() ? "gatehouse" : identity.session_name);
  form += "&RoleArn=" + codec::percent_encode(identity.role_arn) +
          "&WebIdentityToken=" + codec::percent_encode(token);
  return {.method = "POST",
          .path = sts.path.empty() ? "/" : sts.path,
          .headers = {{"host", sts.host},
                      {"user-agent", kS3UserAgent},
                      {"content-type", "application/x-www-form-urlencoded"}},
          .body = std::move(form)};
}

Result<S3Credentials> parse_sts_response(std::string_view xml) {
  S3Credentials credentials;
  std::optional<uint64_t> expires_ms;
  const bool parsed = parse_xml(xml, [&](std::string_view path, const std::string& text) {
    if (path.ends_with("/Credentials/AccessKeyId")) credentials.access_key = trim(text);
    if (path.ends_with("/Credentials/SecretAccessKey")) credentials.secret_key = trim(text);
    if (path.ends_with("/Credentials/SessionToken")) credentials.session_token = trim(text);
    if (path.ends_with("/Credentials/Expiration")) expires_ms = parse_time(trim(text));
  });
  if (!parsed || !expires_ms) {
    return unavailable("the response contains no credentials; check AWS_ENDPOINT_URL_STS");
  }
  credentials.expires_ms = *expires_ms;
  return credentials;
}

}  // namespace gatehouse::backup
