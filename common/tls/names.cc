#include "common/tls/names.h"

#include <arpa/inet.h>

#include <algorithm>
#include <array>
#include <cstring>

#include "common/base/ascii.h"
#include "common/base/hex.h"

namespace gatehouse::tls {
namespace {

// More names than this make an error text unreadable.
constexpr size_t kNamesInText = 8;

std::string ip_text(std::string_view bytes) {
  constexpr std::string_view kMapped("\0\0\0\0\0\0\0\0\0\0\xff\xff", 12);
  if (bytes.size() == 16 && bytes.starts_with(kMapped)) bytes.remove_prefix(kMapped.size());
  if (bytes.size() != 4 && bytes.size() != 16) return {};
  std::array<char, INET6_ADDRSTRLEN> text{};
  inet_ntop(bytes.size() == 4 ? AF_INET : AF_INET6, bytes.data(), text.data(), text.size());
  return text.data();
}

std::string_view without_final_dot(std::string_view name) {
  if (name.ends_with('.')) name.remove_suffix(1);
  return name;
}

bool matches_dns(std::string_view pattern, std::string_view host) {
  pattern = without_final_dot(pattern);
  if (pattern.empty() || host.empty()) return false;
  if (pattern.starts_with("*.") && pattern.size() > 2) {
    const size_t dot = host.find('.');
    return dot != std::string_view::npos && dot > 0 &&
           ascii::equals_ignoring_case(pattern.substr(1), host.substr(dot));
  }
  return ascii::equals_ignoring_case(pattern, host);
}

void append_all(std::string& text, const std::vector<std::string>& names, size_t& count) {
  for (const std::string& name : names) {
    if (++count > kNamesInText) return;
    if (count > 1) text += ", ";
    text += name;
  }
}

}  // namespace

void add_ip_address(std::string_view bytes, PeerCertificate& names) {
  std::string text = ip_text(bytes);
  if (!text.empty()) names.ip_addresses.push_back(std::move(text));
}

std::string serial_text(std::string_view bytes) {
  while (bytes.size() > 1 && bytes[0] == 0) bytes.remove_prefix(1);
  return bytes_to_hex(bytes);
}

std::string canonical_ip(std::string_view text) {
  const std::string host(text);
  if (host.find('\0') != std::string::npos) return {};
  std::array<char, 16> bytes{};
  if (inet_pton(AF_INET, host.c_str(), bytes.data()) == 1) return ip_text({bytes.data(), 4});
  if (inet_pton(AF_INET6, host.c_str(), bytes.data()) == 1) return ip_text({bytes.data(), 16});
  return {};
}

bool is_valid_for(const PeerCertificate& certificate, std::string_view host) {
  if (const std::string ip = canonical_ip(host); !ip.empty()) {
    return std::find(certificate.ip_addresses.begin(), certificate.ip_addresses.end(), ip) !=
           certificate.ip_addresses.end();
  }
  host = without_final_dot(host);
  return std::any_of(certificate.dns_names.begin(), certificate.dns_names.end(),
                     [&](const std::string& name) { return matches_dns(name, host); });
}

std::string mismatch_text(const PeerCertificate& certificate, std::string_view host) {
  std::string text = "tls: certificate is valid for ";
  size_t count = 0;
  append_all(text, certificate.dns_names, count);
  append_all(text, certificate.ip_addresses, count);
  if (count == 0) {
    return "tls: certificate has no DNS name or IP address among its subject alternative names, so "
           "it is not valid "
           "for " +
           std::string(host) + " (the common name does not count)";
  }
  if (count > kNamesInText) text += ", …";
  return text + ", not " + std::string(host);
}

std::string folded_name(std::string_view name) {
  std::string folded;
  for (const char c : name) {
    if (c != ' ' && c != 0) folded += ascii::lower(c);
  }
  return folded;
}

}  // namespace gatehouse::tls
