#include "common/tls/cipher_suites.h"

#include <sys/auxv.h>

#include <algorithm>
#include <span>

#include "common/tls/backend.h"
#include "common/tls/library.h"

namespace gatehouse::tls {
namespace {

constexpr std::string_view kChaCha[] = {"TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256",
                                        "TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256"};
constexpr std::string_view kAes[] = {
    "TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256", "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256",
    "TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384", "TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384"};

constexpr std::string_view kTls13ChaCha[] = {"TLS_CHACHA20_POLY1305_SHA256"};
constexpr std::string_view kTls13Aes[] = {"TLS_AES_128_GCM_SHA256", "TLS_AES_256_GCM_SHA384"};

std::vector<std::string_view> fastest_first(std::span<const std::string_view> aes,
                                            std::span<const std::string_view> chacha) {
  std::vector<std::string_view> all(aes.begin(), aes.end());
  all.insert(aes_is_fastest() ? all.end() : all.begin(), chacha.begin(), chacha.end());
  return all;
}

// Suites that prove who the server is by its certificate and encrypt. The library knows others
// (pre-shared keys, NULL).
bool is_usable(std::string_view iana) {
  const bool authenticated = iana.starts_with("TLS_ECDHE_RSA_WITH_") ||
                             iana.starts_with("TLS_ECDHE_ECDSA_WITH_") ||
                             iana.starts_with("TLS_RSA_WITH_");
  return authenticated && iana.find("_NULL_") == std::string_view::npos;
}

}  // namespace

bool aes_is_fastest() {
#if defined(__x86_64__)
  return __builtin_cpu_supports("aes") && __builtin_cpu_supports("pclmul");
#elif defined(__aarch64__)
  return (getauxval(AT_HWCAP) & HWCAP_AES) != 0 && (getauxval(AT_HWCAP) & HWCAP_PMULL) != 0;
#else
  return false;
#endif
}

Result<std::vector<std::string>> cipher_suite_list(const std::vector<std::string>& names) {
  std::vector<std::string> list;
  const std::vector<std::string_view> of_tls13 = fastest_first(kTls13Aes, kTls13ChaCha);
  for (std::string_view name : of_tls13) {
    if (has_tls13() && has_cipher_suite(std::string(name))) list.emplace_back(name);
  }
  const size_t tls13 = list.size();
  if (names.empty()) {
    for (const std::string_view name : fastest_first(kAes, kChaCha)) {
      if (has_cipher_suite(std::string(name))) list.emplace_back(name);
    }
  }
  for (std::string_view name : names) {
    if (std::find(of_tls13.begin(), of_tls13.end(), name) != of_tls13.end()) continue;
    std::string whole(name);
    // Go's names for these two lack the hash, and etcd takes both forms.
    if (name.ends_with("_CHACHA20_POLY1305")) whole += "_SHA256";
    if (!is_usable(whole) || !has_cipher_suite(whole)) {
      return invalid_argument("tls: cipher_suites: \"" + std::string(name) +
                              "\" is unknown or not supported by " + library_name());
    }
    if (std::find(list.begin(), list.end(), whole) == list.end()) list.push_back(whole);
  }
  if (!names.empty() && !has_tls13() && list.size() == tls13) {
    return invalid_argument("tls: cipher_suites: only suites of TLS1.3 are named, which " +
                            library_name() + " does not support");
  }
  return list;
}

}  // namespace gatehouse::tls
