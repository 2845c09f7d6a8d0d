#include "common/tls/cipher_suites.h"

#include <sys/auxv.h>

#include <algorithm>
#include <span>

#include "common/tls/error_text.h"
#include "common/tls/mbedtls_compat.h"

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

// The library writes dashes, and TLS1-3- for the suites of TLS 1.3.
int library_id(std::string_view iana) {
  std::string name(iana);
  std::replace(name.begin(), name.end(), '_', '-');
  if (name.find("-WITH-") == std::string::npos) name.replace(0, 4, "TLS1-3-");
  return mbedtls_ssl_get_ciphersuite_id(name.c_str());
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

Result<std::vector<int>> cipher_suite_list(const std::vector<std::string>& names) {
  std::vector<int> list;
  const std::vector<std::string_view> of_tls13 = fastest_first(kTls13Aes, kTls13ChaCha);
  for (std::string_view name : of_tls13) {
    if (const int id = kHasTls13 ? library_id(name) : 0; id != 0) list.push_back(id);
  }
  const size_t tls13 = list.size();
  if (names.empty()) {
    for (const std::string_view name : fastest_first(kAes, kChaCha)) {
      if (const int id = library_id(name); id != 0) list.push_back(id);
    }
  }
  for (std::string_view name : names) {
    if (std::find(of_tls13.begin(), of_tls13.end(), name) != of_tls13.end()) continue;
    std::string whole(name);
    // Go's names for these two lack the hash, and etcd takes both forms.
    if (name.ends_with("_CHACHA20_POLY1305")) whole += "_SHA256";
    const int id = is_usable(whole) ? library_id(whole) : 0;
    if (id == 0) {
      return invalid_argument("tls: cipher_suites: \"" + std::string(name) +
                              "\" is unknown or not supported by " + library_name());
    }
    if (std::find(list.begin(), list.end(), id) == list.end()) list.push_back(id);
  }
  if (!names.empty() && !kHasTls13 && list.size() == tls13) {
    return invalid_argument("tls: cipher_suites: only suites of TLS1.3 are named, which " +
                            library_name() + " does not support");
  }
  list.push_back(0);
  return list;
}

std::string iana_name(std::string_view library_name_of_suite) {
  std::string name(library_name_of_suite);
  std::replace(name.begin(), name.end(), '-', '_');
  if (name.starts_with("TLS1_3_")) name.replace(0, 7, "TLS_");
  return name;
}

}  // namespace gatehouse::tls
