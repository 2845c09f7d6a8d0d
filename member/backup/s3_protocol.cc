#include "member/backup/s3_protocol.h"

#include <expat.h>
#include <nettle/base16.h>
#include <nettle/hmac.h>

#include <cctype>
#include <charconv>
#include <utility>

#include "common/codec/sha256.h"
#include "member/backup/clock.h"

namespace gatehouse::backup {
namespace {

using Digest = codec::Sha256::Digest;

constexpr size_t kMaxErrorTextBytes = 300;

std::string hex_digest(const Digest& digest) {
  std::string text(BASE16_ENCODE_LENGTH(digest.size()), '\0');
  base16_encode_update(text.data(), digest.size(), digest.data());
  return text;
}

template <typename Bytes>
Digest hmac(const Bytes& key, std::string_view text) {
  hmac_sha256_ctx context{};
  hmac_sha256_set_key(&context, key.size(), reinterpret_cast<const uint8_t*>(key.data()));
  hmac_sha256_update(&context, text.size(), reinterpret_cast<const uint8_t*>(text.data()));
  Digest digest{};
  hmac_sha256_digest(&context, digest.size(), digest.data());
  return digest;
}

std::string uri_encode(std::string_view text, std::string_view unescaped = "-._~") {
  constexpr std::string_view kDigits = "0123456789ABCDEF";
  std::string out;
  for (const char c : text) {
    const auto byte = static_cast<unsigned char>(c);
    if (std::isalnum(byte) != 0 || unescaped.find(c) != std::string_view::npos) {
      out += c;
    } else {
      out += {'%', kDigits[byte >> 4], kDigits[byte & 15]};
    }
  }
  return out;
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

}  // namespace

httpio::OneRequest::Content sign(S3Request request, const S3Config& config,
                                 const S3Credentials& credentials, uint64_t now_ms) {
  const std::string time = format_basic_time(now_ms);
  const std::string day = time.substr(0, time.find('T'));
  const std::string scope = day + "/" + config.region + "/s3/aws4_request";
  const std::string body_hash = hex_digest(codec::sha256(request.body));
  request.headers["host"] = config.authority;
  request.headers["x-amz-content-sha256"] = body_hash;
  request.headers["x-amz-date"] = time;
  if (!credentials.session_token.empty()) {
    request.headers["x-amz-security-token"] = credentials.session_token;
  }

  httpio::OneRequest::Content content;
  content.method = request.method;
  content.body = std::move(request.body);
  if (config.path_style) content.path = "/" + config.bucket;
  if (!config.path_style || !request.key.empty()) {
    content.path.append("/").append(uri_encode(request.key, "-._~/"));
  }
  std::string query;
  for (const auto& [name, value] : request.query) {
    query.append(query.empty() ? "" : "&").append(name).append("=").append(uri_encode(value));
  }
  std::string canonical = content.method + "\n" + content.path + "\n" + query + "\n";
  if (!query.empty()) content.path += "?" + query;
  std::string names;
  for (const auto& [name, value] : request.headers) {
    canonical.append(name).append(":").append(value).append("\n");
    names.append(names.empty() ? "" : ";").append(name);
    if (name != "host") content.headers.add(name, value);  // the HTTP client adds Host
  }
  canonical += "\n" + names + "\n" + body_hash;

  Digest key = hmac("AWS4" + credentials.secret_key, day);
  for (const char* part : {config.region.c_str(), "s3", "aws4_request"}) key = hmac(key, part);
  const Digest signature = hmac(key, "AWS4-HMAC-SHA256\n" + time + "\n" + scope + "\n" +
                                         hex_digest(codec::sha256(canonical)));
  content.headers.add("authorization", "AWS4-HMAC-SHA256 Credential=" + credentials.access_key +
                                           "/" + scope + ", SignedHeaders=" + names +
                                           ", Signature=" + hex_digest(signature));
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

Status parse_s3_error(const httpio::Response& response) {
  std::string code;
  std::string message = "HTTP " + std::to_string(response.status);
  parse_xml(response.body, [&](std::string_view path, const std::string& text) {
    if (path == "/Error/Code") code = text;
    if (path == "/Error/Code" || path == "/Error/Message") message += ": " + text;
  });
  message.resize(std::min(message.size(), kMaxErrorTextBytes));
  if (const auto region = response.headers.get("x-amz-bucket-region")) {
    message.append(" (AWS_REGION must be ").append(*region).append(")");
  }
  std::erase_if(message, [](unsigned char c) { return std::isprint(c) == 0; });
  if (code == "NoSuchKey") return not_found(message);
  if (response.status >= 500 || response.status == 429 || code == "RequestTimeout") {
    return unavailable(message);
  }
  return {StatusCode::kFailedPrecondition, message};
}

}  // namespace gatehouse::backup
