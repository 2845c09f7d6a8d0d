#include "member/options/url.h"

#include <algorithm>
#include <array>
#include <cctype>
#include <string_view>

#include "common/base/ascii.h"
#include "member/membership/peer_urls.h"

namespace gatehouse::member {

namespace {

constexpr std::array<std::string_view, 4> kSchemes = {"http", "https", "unix", "unixs"};

Status bad(const char* what, std::string_view text) {
  return invalid_argument(what + (": " + std::string(text)));
}

// Flags allow less than a client's request does: no user, query or fragment.
Result<Url> url_of(std::string_view given) {
  const Result<std::string> checked = membership::parse_url(given);
  if (!checked.ok()) return checked.status();
  const std::string_view text = *checked;
  const size_t colon = text.find(':');
  Url url;
  url.scheme = static_cast<Url::Scheme>(std::ranges::find(kSchemes, text.substr(0, colon)) -
                                        kSchemes.begin());
  std::string_view rest = text.substr(colon + 1);
  if (rest.starts_with("//")) rest.remove_prefix(2);
  if (url.is_unix()) {
    if (rest.empty()) return bad("URL must name a socket", text);
    url.path = rest;
    return url;
  }
  if (rest.find_first_of("?#") != std::string_view::npos) {
    return bad("URL must not contain a path", text);
  }
  std::string_view host = rest.substr(0, rest.rfind(':'));
  url.port = ascii::parse_integer<uint16_t>(rest.substr(host.size() + 1)).value_or(0);
  if (host.starts_with('[') && host.find(':') != std::string_view::npos) {
    host = host.substr(1, host.size() - 2);
  }
  const auto fits = [](unsigned char c) {
    return std::isalnum(c) != 0 ||
           std::string_view(".-_:%").find(static_cast<char>(c)) != std::string_view::npos;
  };
  if (!std::ranges::all_of(host, fits)) {
    return bad("URL must contain a host name or an IP address only", text);
  }
  url.host = host;
  return url;
}

}  // namespace

std::string Url::to_string() const {
  std::string text(kSchemes[static_cast<size_t>(scheme)]);
  text += "://";
  if (is_unix()) return text + path;
  const bool brackets = host.find(':') != std::string::npos;
  text += brackets ? "[" + host + "]" : host;
  return text + ":" + std::to_string(port);
}

net::Address Url::address() const {
  return net::Address{
      .kind = is_unix() ? net::Address::Kind::kUnix : net::Address::Kind::kTcp,
      .security = tls() ? net::Address::Security::kTls : net::Address::Security::kClear,
      .host = net::without_zone_escape(host),
      .port = port,
      .path = path};
}

std::vector<std::string> url_texts(const std::vector<Url>& urls) {
  std::vector<std::string> texts;
  for (const Url& url : urls) texts.push_back(url.to_string());
  return texts;
}

Result<std::vector<Url>> parse_urls(const std::vector<std::string>& texts) {
  std::vector<Url> urls;
  for (const std::string& text : texts) {
    Result<Url> url = url_of(text);
    if (!url.ok()) return url.status();
    urls.push_back(*std::move(url));
  }
  std::stable_sort(urls.begin(), urls.end(), [](const Url& left, const Url& right) {
    return left.to_string() < right.to_string();
  });
  return urls;
}

}  // namespace gatehouse::member
