#include "proxy/host/declarations/check_options.h"

#include <algorithm>
#include <initializer_list>
#include <optional>
#include <string_view>

#include "common/base/ascii.h"
#include "common/base/duration.h"
#include "common/base/trim.h"
#include "common/http/fields.h"
#include "common/net/address.h"
#include "proxy/host/declarations/fields.h"
#include "proxy/host/dns/name.h"

namespace gatehouse::agent {
namespace {

using CheckKind = CheckOptions::Kind;

constexpr const char* kKindFields[] = {"http", "https", "grpc", "exec", "ttl"};
constexpr size_t kMaxChecks = 16;
constexpr uint64_t kTtlPollMs = 250;

struct CheckUrl {
  std::string scheme;  // may be empty
  std::string authority;
  std::string path;
};

// Nothing for a path. gatehousectl 0.5.0 sent a URL without its scheme, and the proxy has saved that.
std::optional<CheckUrl> split_url(std::string_view text) {
  const size_t slashes = text.find("//");
  if (slashes == std::string_view::npos) return std::nullopt;
  CheckUrl url{.scheme = dns::fold(text.substr(0, slashes))};
  text = text.substr(0, text.find('#')).substr(slashes + 2);
  url.authority = text.substr(0, text.find_first_of("/?"));
  url.path = text.substr(url.authority.size());
  if (!url.path.starts_with('/')) url.path.insert(0, "/");
  const bool names_host =
      url.authority == "localhost" || url.authority.find(':') != std::string::npos;
  const bool is_url =
      url.scheme.empty() ? names_host : url.scheme == "http:" || url.scheme == "https:";
  return is_url ? std::optional(url) : std::nullopt;
}

// Appends the scheme's default port unless the authority has one.
std::string with_port(const std::string& authority, bool https) {
  if (authority.find(':') != std::string::npos && !authority.ends_with(']')) return authority;
  return authority + (https ? ":443" : ":80");
}

Status check_request_path(const config::Value& value) {
  const std::string& text = std::get<std::string>(value);
  const auto visible = [](char c) { return c > ' ' && c < '\x7f'; };
  const bool known = text.starts_with('/') || split_url(text);
  if (known && std::all_of(text.begin(), text.end(), visible)) return Status();
  return invalid_argument("must be a path that begins with '/', or an HTTP URL, without spaces");
}

// 0 if it is not an HTTP status.
int parse_http_status(std::string_view text) {
  const int status = ascii::parse_integer<int>(text).value_or(0);
  return status >= 200 && status <= 599 ? status : 0;
}

class CheckReader {
 public:
  CheckReader(const config::Settings& entry, std::string prefix)
      : entry_(entry), prefix_(std::move(prefix)) {}

  // `word` is the value in "check: http" or "check: http:/healthz", and applies if no field names
  // a kind.
  Result<CheckOptions> read(std::string word) {
    if (const size_t colon = word.find(':'); colon != std::string::npos) {
      argument_ = word.compare(colon + 1, 2, "//") == 0 ? word : word.substr(colon + 1);
      word.resize(colon);
    }
    word = ascii::lower(word);
    size_t kinds = 0;
    for (const char* kind : kKindFields) {
      if (!given(kind)) continue;
      word = kind;
      ++kinds;
    }
    if (kinds > 1) {
      return invalid_argument(
          "a check has one of http, https, grpc, exec and ttl; list several under \"checks:\"");
    }
    if (kinds == 0) {
      word = kind_without_value().value_or(word);
      if (word == "exec") return invalid_argument("exec needs a command, such as [pg_isready, -q]");
      if (word == "ttl" && argument_.empty())
        return invalid_argument("ttl needs a duration, such as 30s");
    }
    check_.name = text("name");
    check_.address = text("address");
    check_.port = static_cast<uint16_t>(entry_.uint32(prefix_ + "port"));
    check_.interval_ms = whole_ms(entry_.duration(prefix_ + "interval"));
    check_.timeout_ms = whole_ms(entry_.duration(prefix_ + "timeout"));
    check_.rise = entry_.uint32(prefix_ + "rise");
    check_.fall = entry_.uint32(prefix_ + "fall");
    read_kind(word);
    if (check_.kind == CheckKind::kHttp) GATEHOUSE_RETURN_IF_ERROR(read_url(word));
    GATEHOUSE_RETURN_IF_ERROR(reject_unused_fields(word == "https"));
    GATEHOUSE_RETURN_IF_ERROR(read_tls(word == "https"));
    GATEHOUSE_RETURN_IF_ERROR(read_headers());
    GATEHOUSE_RETURN_IF_ERROR(read_statuses());
    return std::move(check_);
  }

 private:
  bool given(const std::string& name) const { return entry_.is_set(prefix_ + name); }
  const std::string& text(const std::string& name) const { return entry_.string(prefix_ + name); }

  // "grpc:" alone names the kind. Several such fields are a serializer's nulls, and name none.
  std::optional<std::string> kind_without_value() const {
    std::optional<std::string> found;
    for (const char* kind : kKindFields) {
      if (!given(std::string(kind) + ':')) continue;
      if (found) return std::nullopt;
      found = kind;
    }
    return found;
  }

  void read_kind(const std::string& word) {
    if (word == "http" || word == "https") {
      check_.kind = CheckKind::kHttp;
      check_.path = given(word) ? text(word) : argument_.empty() ? "/" : argument_;
    } else if (word == "grpc") {
      check_.kind = CheckKind::kGrpc;
      check_.path = given(word) ? text(word) : argument_;
    } else if (word == "exec") {
      check_.kind = CheckKind::kExec;
      check_.command = entry_.list(prefix_ + word);
    } else if (word == "ttl") {
      check_.kind = CheckKind::kTtl;
      check_.ttl_ms =
          whole_ms(given(word) ? entry_.duration(prefix_ + word) : *parse_duration(argument_));
      check_.interval_ms = kTtlPollMs;
      check_.rise = check_.fall = 1;
    } else if (word == "none") {
      check_.kind = CheckKind::kNone;
    }
  }

  // If the path is a URL, takes its parts. `word` becomes its scheme.
  Status read_url(std::string& word) {
    const std::optional<CheckUrl> url = split_url(check_.path);
    if (!url) return Status();
    const auto mistake = [&](const std::string& why) {
      return invalid_argument(prefix_ + word + ": " + why);
    };
    if (url->scheme == "http:" && word == "https")
      return mistake("the URL must begin with https://");
    if (url->authority.find('@') != std::string::npos) {
      return mistake("put the credentials in an Authorization header, not in the URL");
    }
    const bool https = word == "https" || url->scheme == "https:";
    const Result<net::Address> address = net::parse_address(with_port(url->authority, https));
    if (!address.ok()) return mistake(address.status().message());
    if (address->port == 0 || !check_host_field(address->host).ok()) {
      return mistake("the URL has an invalid host or port");
    }
    if ((given("address") && check_.address != address->host) ||
        (given("port") && check_.port != address->port)) {
      return mistake("the URL contradicts the check's address or port");
    }
    word = https ? "https" : "http";
    check_.address = address->host;
    check_.port = address->port;
    check_.path = url->path;
    return Status();
  }

  Status only_if(bool applies, std::initializer_list<const char*> names, const char* why) const {
    for (const char* name : names) {
      if (!applies && given(name)) return invalid_argument(prefix_ + name + ' ' + why);
    }
    return Status();
  }

  // An ignored field would leave the operator believing that it is checked.
  Status reject_unused_fields(bool https) const {
    const CheckKind kind = check_.kind;
    const bool tls = entry_.boolean(prefix_ + "tls");
    GATEHOUSE_RETURN_IF_ERROR(only_if(kind == CheckKind::kHttp, {"status"}, "needs http or https"));
    GATEHOUSE_RETURN_IF_ERROR(only_if(kind == CheckKind::kHttp || kind == CheckKind::kGrpc,
                                      {"headers"}, "needs http, https or grpc"));
    GATEHOUSE_RETURN_IF_ERROR(only_if(check_.connects(), {"address", "port", "tls"},
                                      "does not apply to exec and ttl checks"));
    GATEHOUSE_RETURN_IF_ERROR(only_if(tls || !https, {"tls"}, "cannot be false with https"));
    GATEHOUSE_RETURN_IF_ERROR(only_if(
        tls || https, {"ca-file", "cert-file", "key-file", "server-name", "insecure-skip-verify"},
        "needs https or \"tls: true\""));
    return only_if(kind != CheckKind::kTtl, {"interval", "timeout", "rise", "fall"},
                   "does not apply to a ttl check");
  }

  Status read_tls(bool https) {
    if (!https && !entry_.boolean(prefix_ + "tls")) return Status();
    check_.tls = {.ca_file = text("ca-file"),
                  .cert_file = text("cert-file"),
                  .key_file = text("key-file"),
                  .server_name = text("server-name"),
                  .skip_verify = entry_.boolean(prefix_ + "insecure-skip-verify")};
    if (given("cert-file") == given("key-file")) return Status();
    return invalid_argument("cert-file and key-file must be set together");
  }

  // Errors do not quote values, which may be credentials.
  Status read_headers() {
    for (const std::string_view line : entry_.list(prefix_ + "headers")) {
      const size_t colon = line.find(':');
      std::string name = dns::fold(trim(line.substr(0, colon)));
      if (colon == std::string_view::npos || !http::is_token(name)) {
        return invalid_argument("headers: expected NAME: VALUE, without spaces in the name");
      }
      const std::string_view value = trim(line.substr(colon + 1));
      const char lowest = name == "host" ? '!' : ' ';
      if (std::any_of(value.begin(), value.end(), [&](char c) { return c < lowest || c > '~'; })) {
        return invalid_argument("headers: the value of " + name + " has an invalid character");
      }
      const bool grpc_own = name.starts_with("grpc-") || name == "content-type" || name == "te";
      if (http::is_connection_specific(name) || name == "content-length" ||
          (check_.kind == CheckKind::kGrpc && grpc_own)) {
        return invalid_argument("headers: " + name + " is set by the proxy; remove it");
      }
      check_.headers.emplace_back(std::move(name), value);
    }
    return Status();
  }

  Status read_statuses() {
    const std::vector<std::string>& ranges = entry_.list(prefix_ + "status");
    if (!ranges.empty()) check_.statuses.clear();
    for (const std::string_view range : ranges) {
      const size_t dash = range.find('-');
      const int low = parse_http_status(trim(range.substr(0, dash)));
      const int high =
          dash == std::string_view::npos ? low : parse_http_status(trim(range.substr(dash + 1)));
      if (low == 0 || high < low) {
        return invalid_argument("status: \"" + std::string(range) +
                                "\" is not a code from 200 to 599 or a range such as 200-299");
      }
      check_.statuses.emplace_back(low, high);
    }
    return Status();
  }

  const config::Settings& entry_;
  const std::string prefix_;
  std::string argument_;  // what follows the kind in a single word
  CheckOptions check_;
};

Result<std::vector<CheckOptions>> read_check_list(const config::Settings& service) {
  std::vector<CheckOptions> checks;
  if (service.items().empty()) {
    Result<CheckOptions> check = CheckReader(service, "check.").read(service.string("check"));
    if (!check.ok()) return check.status();
    checks.push_back(*std::move(check));
    return checks;
  }
  for (const auto& [field, value] : service.effective(/*only_set=*/true)) {
    if (field.starts_with("check") && !field.ends_with(':'))
      return invalid_argument("set either check or checks, not both");
  }
  for (const config::Settings& item : service.items()) {
    const std::string place = "checks[" + std::to_string(checks.size()) + ']';
    Result<CheckOptions> check = CheckReader(item, "").read("tcp");
    if (!check.ok()) return check.status().with_context(place);
    if (check->name.empty()) check->name = place;
    checks.push_back(*std::move(check));
  }
  return checks;
}

}  // namespace

tls::ClientOptions CheckTls::client_options() const {
  return {.ca_file = ca_file,
          .cert_file = cert_file,
          .key_file = key_file,
          .insecure_skip_verify = skip_verify};
}

Status check_single_word(const config::Value& value) {
  const auto& word = std::get<std::string>(value);
  const size_t colon = word.find(':');
  const std::string kind = ascii::lower(word.substr(0, colon));
  const std::string argument = colon == std::string::npos ? "" : word.substr(colon + 1);
  if (argument.empty() && (kind == "tcp" || kind == "none")) return {};
  if (kind == "http" || kind == "https") {
    return argument.empty() ? Status()
                            : check_request_path(argument.starts_with("//") ? word : argument);
  }
  // Many servers ignore the name of the service, so an address in its place would pass.
  if (kind == "grpc" && argument.find_first_of("0123456789/") != 0) {
    return check_short_text(argument);
  }
  if (const auto ttl = parse_duration(argument); kind == "ttl" && ttl.ok()) {
    return check_pause(*ttl);
  }
  return invalid_argument(
      "must be tcp, http[:PATH], https[:PATH], an HTTP URL, grpc[:SERVICE], ttl:DURATION, none, or "
      "a "
      "mapping");
}

std::vector<config::Option> check_fields(const std::string& prefix) {
  using config::Type;
  const auto count = check_number<1, 100>;
  std::vector<config::Option> fields = {
      {.name = "name", .validate = check_short_text},
      {.name = "http", .validate = check_request_path},
      {.name = "https", .validate = check_request_path},
      {.name = "grpc", .validate = check_short_text},
      {.name = "exec", .type = Type::kList, .validate = check_command},
      {.name = "ttl", .type = Type::kDuration, .validate = check_pause},
      {.name = "address", .validate = check_host_field},
      {.name = "port", .type = Type::kUint32, .validate = check_number<1, UINT16_MAX>},
      {.name = "headers", .type = Type::kList, .verbatim = true},
      {.name = "status", .type = Type::kList},
      {.name = "tls", .type = Type::kBool},
      {.name = "ca-file", .validate = check_file_path},
      {.name = "cert-file", .validate = check_file_path},
      {.name = "key-file", .validate = check_file_path},
      {.name = "server-name", .validate = check_host_field},
      {.name = "insecure-skip-verify", .type = Type::kBool},
      {.name = "interval", .type = Type::kDuration, .default_text = "2s", .validate = check_pause},
      {.name = "timeout", .type = Type::kDuration, .default_text = "2s", .validate = check_pause},
      {.name = "rise", .type = Type::kUint32, .default_text = "2", .validate = count},
      {.name = "fall", .type = Type::kUint32, .default_text = "3", .validate = count},
  };
  // The file's reader sets these for a field without a value.
  for (const char* kind : kKindFields) {
    fields.push_back({.name = std::string(kind) + ':', .type = Type::kBool, .hidden = true});
  }
  for (config::Option& field : fields) field.name.insert(0, prefix);
  return fields;
}

Result<std::vector<CheckOptions>> checks_of(const config::Settings& service, bool trusted) {
  if (service.items().size() > kMaxChecks) {
    return invalid_argument("a service has at most " + std::to_string(kMaxChecks) + " checks");
  }
  Result<std::vector<CheckOptions>> checks = read_check_list(service);
  if (!checks.ok()) return checks;
  size_t ttl_checks = 0;
  for (const CheckOptions& check : *checks) {
    if (check.kind == CheckKind::kTtl) ++ttl_checks;
    if (trusted) continue;
    if (check.kind == CheckKind::kExec) return needs_root("a check by exec");
    if (check.tls && !check.tls->key_file.empty()) return needs_root("a client certificate");
  }
  if (ttl_checks > 1) return invalid_argument("a service has at most one ttl check");
  return checks;
}

}  // namespace gatehouse::agent
