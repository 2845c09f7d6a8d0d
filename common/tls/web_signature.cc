#include "common/tls/web_signature.h"

#include <mbedtls/md.h>
#include <mbedtls/rsa.h>
#include <nettle/eddsa.h>

#include <algorithm>
#include <array>
#include <cstring>
#include <optional>
#include <utility>

#include "common/base/mutex.h"
#include "common/codec/base64.h"
#include "common/tls/ecdsa_key.h"
#include "common/tls/error_text.h"
#include "common/tls/files.h"
#include "common/tls/key_ring.h"
#include "common/tls/mbedtls_compat.h"
#include "common/tls/octets.h"

namespace gatehouse::tls {

namespace {

constexpr std::string_view kPublic = "pub-key";
constexpr std::string_view kPrivate = "priv-key";

using Hash = std::array<unsigned char, 64>;  // the longest

std::string text_of(const unsigned char* bytes, size_t size) {
  return std::string(reinterpret_cast<const char*>(bytes), size);
}

Status wrong_file(std::string_view option, const std::string& path, const std::string& why) {
  return invalid_argument(std::string(option) + " " + path + ": " + why);
}

struct Digest {
  mbedtls_md_type_t type;
  size_t size;

  Hash of(std::string_view text) const {
    Hash out{};
    mbedtls_md(mbedtls_md_info_from_type(type), octets(text), text.size(), out.data());
    return out;
  }
};

class Secret final : public WebSignature {
 public:
  Secret(Digest digest, std::string secret) : digest_(digest), secret_(std::move(secret)) {}
  ~Secret() override { wipe(secret_); }

  bool can_sign() const override { return true; }
  Result<std::string> sign(std::string_view text) const override {
    Hash out{};
    mbedtls_md_hmac(mbedtls_md_info_from_type(digest_.type), octets(secret_), secret_.size(),
                    octets(text), text.size(), out.data());
    return text_of(out.data(), digest_.size);
  }
  bool verify(std::string_view text, std::string_view signature) const override {
    const std::string right = *sign(text);
    if (signature.size() != right.size()) return false;
    // In the same time wherever they differ.
    unsigned char difference = 0;
    for (size_t i = 0; i < right.size(); ++i) {
      difference |= static_cast<unsigned char>(right[i] ^ signature[i]);
    }
    return difference == 0;
  }

 private:
  const Digest digest_;
  std::string secret_;
};

// Keys that the TLS library reads.
struct Keys {
  PrivateKey private_key;
  PrivateKey public_key;
  Certificates certificate;
  mbedtls_pk_context* signer = nullptr;
  mbedtls_pk_context* verifier = nullptr;
};

Status read_public(const std::string& path, Keys& keys) {
  Result<std::string> file = read_file(kPublic, path);
  if (!file.ok()) return file.status();
  const size_t size = file->size() + 1;  // PEM's counts the final zero
  int error = mbedtls_pk_parse_public_key(keys.public_key.get(), octets(*file), size);
  keys.verifier = keys.public_key.get();
  if (error != 0 && mbedtls_x509_crt_parse(keys.certificate.get(), octets(*file), size) == 0) {
    error = 0;
    keys.verifier = &keys.certificate->pk;
  }
  return error == 0 ? Status()
                    : wrong_file(kPublic, path, "not a public key: " + error_text(error));
}

Status parse_private(const std::string& path, const std::string& pem, Keys& keys) {
  const int error = parse_key(keys.private_key.get(), octets(pem), pem.size() + 1);
  if (error != 0) {
    return wrong_file(kPrivate, path, "not a private key: " + error_text(error));
  }
  keys.signer = keys.private_key.get();
  if (keys.verifier == nullptr) {
    keys.verifier = keys.signer;
  } else if (check_pair(keys.verifier, keys.signer) != 0) {
    return wrong_file(kPrivate, path, "does not belong to the public key of pub-key");
  }
  return Status();
}

class Rsa final : public WebSignature {
 public:
  Rsa(std::unique_ptr<Keys> keys, Digest digest, bool pss)
      : keys_(std::move(keys)), digest_(digest) {
    for (mbedtls_pk_context* key : {keys_->signer, keys_->verifier}) {
      if (key == nullptr || !pss) continue;
      static_cast<void>(
          mbedtls_rsa_set_padding(mbedtls_pk_rsa(*key), MBEDTLS_RSA_PKCS_V21, digest.type));
    }
  }

  bool can_sign() const override { return keys_->signer != nullptr; }
  Result<std::string> sign(std::string_view text) const override {
    const Hash hash = digest_.of(text);
    mbedtls_rsa_context* rsa = mbedtls_pk_rsa(*keys_->signer);
    std::string out(mbedtls_rsa_get_len(rsa), '\0');
    const MutexLock lock(signer_mutex_);
    const int error = rsa_sign(rsa, digest_.type, hash.data(), digest_.size,
                               reinterpret_cast<unsigned char*>(out.data()));
    if (error != 0) return invalid_argument("the key cannot sign: " + error_text(error));
    return out;
  }
  bool verify(std::string_view text, std::string_view signature) const override {
    const Hash hash = digest_.of(text);
    const MutexLock lock(keys_->verifier == keys_->signer ? signer_mutex_ : verifier_mutex_);
    return mbedtls_pk_verify(keys_->verifier, digest_.type, hash.data(), digest_.size,
                             octets(signature), signature.size()) == 0;
  }

 private:
  const std::unique_ptr<Keys> keys_;
  const Digest digest_;
  // Using an RSA key modifies it, and mbed TLS locks it only if built with MBEDTLS_THREADING_C.
  mutable Mutex signer_mutex_;
  mutable Mutex verifier_mutex_;
};

class Ecdsa final : public WebSignature {
 public:
  // `key` is made from `keys`. It is null if the algorithm needs a curve of another size.
  Ecdsa(std::unique_ptr<Keys> keys, std::unique_ptr<EcdsaKey> key, Digest digest)
      : keys_(std::move(keys)), key_(std::move(key)), digest_(digest) {}

  bool can_sign() const override { return keys_->signer != nullptr; }
  Result<std::string> sign(std::string_view text) const override {
    if (!key_) return Status(StatusCode::kUnknown, "key is invalid");
    return key_->sign(hash(text));
  }
  bool verify(std::string_view text, std::string_view signature) const override {
    return key_ && key_->verify(hash(text), signature);
  }

 private:
  std::string hash(std::string_view text) const {
    return text_of(digest_.of(text).data(), digest_.size);
  }

  const std::unique_ptr<Keys> keys_;
  const std::unique_ptr<EcdsaKey> key_;
  const Digest digest_;
};

// The TLS library has no Ed25519.
class Ed25519 final : public WebSignature {
 public:
  using Key = std::array<uint8_t, ED25519_KEY_SIZE>;

  Ed25519(const Key& public_key, const std::optional<Key>& private_key)
      : public_(public_key), private_(private_key) {}
  ~Ed25519() override {
    if (private_) mbedtls_platform_zeroize(private_->data(), private_->size());
  }

  // The key is the end of what the file encodes, after a head that is always the same (RFC 8410
  // sections 4 and 7).
  static Result<Key> read(std::string_view option, const std::string& path, std::string_view head) {
    Result<std::string> file = read_file(option, path);
    if (!file.ok()) return file.status();
    std::string_view text = *file;
    const size_t begin = text.find("-----\n", text.find("-----BEGIN ") + 1);
    const size_t end = text.find("-----END ");
    Key key{};
    bool found = false;
    if (begin != std::string_view::npos && end != std::string_view::npos && begin + 6 < end) {
      std::string base64(text.substr(begin + 6, end - begin - 6));
      base64.erase(std::remove_if(base64.begin(), base64.end(),
                                  [](char c) { return c == '\n' || c == '\r' || c == ' '; }),
                   base64.end());
      Result<std::string> bytes = codec::base64_decode(base64);
      found = bytes.ok() && bytes->size() == head.size() + key.size() && bytes->starts_with(head);
      if (found) std::memcpy(key.data(), bytes->data() + head.size(), key.size());
      if (bytes.ok()) wipe(*bytes);
      wipe(base64);
    }
    wipe(*file);
    if (!found) return wrong_file(option, path, "not an Ed25519 key in PEM form");
    return key;
  }

  bool can_sign() const override { return private_.has_value(); }
  Result<std::string> sign(std::string_view text) const override {
    std::array<uint8_t, ED25519_SIGNATURE_SIZE> out;
    ed25519_sha512_sign(public_.data(), private_->data(), text.size(), octets(text), out.data());
    return text_of(out.data(), out.size());
  }
  bool verify(std::string_view text, std::string_view signature) const override {
    return signature.size() == ED25519_SIGNATURE_SIZE &&
           ed25519_sha512_verify(public_.data(), text.size(), octets(text), octets(signature)) == 1;
  }

 private:
  const Key public_;
  std::optional<Key> private_;
};

Result<std::unique_ptr<WebSignature>> open_ed25519(const std::string& public_key_file,
                                                   const std::string& private_key_file) {
  constexpr std::string_view kPublicHead("\x30\x2a\x30\x05\x06\x03\x2b\x65\x70\x03\x21\x00", 12);
  constexpr std::string_view kPrivateHead(
      "\x30\x2e\x02\x01\x00\x30\x05\x06\x03\x2b\x65\x70\x04\x22\x04\x20", 16);
  std::optional<Ed25519::Key> private_key;
  Ed25519::Key public_key{};
  if (!private_key_file.empty()) {
    Result<Ed25519::Key> read = Ed25519::read(kPrivate, private_key_file, kPrivateHead);
    if (!read.ok()) return read.status();
    private_key = *read;
    ed25519_sha512_public_key(public_key.data(), private_key->data());
  }
  if (!public_key_file.empty()) {
    const Result<Ed25519::Key> read = Ed25519::read(kPublic, public_key_file, kPublicHead);
    if (!read.ok()) return read.status();
    if (private_key && *read != public_key) {
      return wrong_file(kPrivate, private_key_file, "does not belong to the public key of pub-key");
    }
    public_key = *read;
  }
  return std::unique_ptr<WebSignature>(std::make_unique<Ed25519>(public_key, private_key));
}

Result<std::unique_ptr<WebSignature>> open_rsa_or_ecdsa(std::string_view algorithm, Digest digest,
                                                        const std::string& public_key_file,
                                                        const std::string& private_key_file,
                                                        const std::string& private_pem) {
  auto keys = std::make_unique<Keys>();
  if (!public_key_file.empty()) GATEHOUSE_RETURN_IF_ERROR(read_public(public_key_file, *keys));
  if (!private_key_file.empty()) {
    GATEHOUSE_RETURN_IF_ERROR(parse_private(private_key_file, private_pem, *keys));
  }
  const auto unusable = [&](const std::string& why) {
    return public_key_file.empty() ? wrong_file(kPrivate, private_key_file, why)
                                   : wrong_file(kPublic, public_key_file, why);
  };
  const bool rsa = !algorithm.starts_with("ES");
  if (mbedtls_pk_can_do(keys->verifier, rsa ? MBEDTLS_PK_RSA : MBEDTLS_PK_ECKEY) == 0) {
    return unusable("not a key for " + std::string(algorithm));
  }
  if (rsa) {
    return std::unique_ptr<WebSignature>(
        std::make_unique<Rsa>(std::move(keys), digest, algorithm.starts_with("PS")));
  }
  const size_t bits = digest.size == 64 ? 521 : digest.size * 8;
  std::unique_ptr<EcdsaKey> key;
  if (mbedtls_pk_get_bitlen(keys->verifier) == bits) {
    auto made = keys->signer != nullptr
                    ? EcdsaKey::create(*keys->signer, EcdsaKey::Kind::kPrivate)
                    // A null key was refused above.
                    // NOLINTNEXTLINE(clang-analyzer-core.NonNullParamChecker)
                    : EcdsaKey::create(*keys->verifier, EcdsaKey::Kind::kPublic);
    if (!made.ok()) return unusable(made.status().message());
    key = *std::move(made);
  }
  return std::unique_ptr<WebSignature>(
      std::make_unique<Ecdsa>(std::move(keys), std::move(key), digest));
}

std::optional<Digest> digest_of(std::string_view bits) {
  if (bits == "256") return Digest{MBEDTLS_MD_SHA256, 32};
  if (bits == "384") return Digest{MBEDTLS_MD_SHA384, 48};
  if (bits == "512") return Digest{MBEDTLS_MD_SHA512, 64};
  return std::nullopt;
}

}  // namespace

Result<std::unique_ptr<WebSignature>> WebSignature::open(std::string_view algorithm,
                                                         const std::string& public_key_file,
                                                         const std::string& private_key_file) {
  const std::string_view family = algorithm.substr(0, std::min<size_t>(2, algorithm.size()));
  const std::optional<Digest> digest = digest_of(algorithm.substr(family.size()));
  const bool edwards = algorithm == "EdDSA";
  if (!edwards &&
      !(digest && (family == "HS" || family == "RS" || family == "PS" || family == "ES"))) {
    return invalid_argument("sign-method \"" + std::string(algorithm) +
                            "\" is none of HS, RS, PS or ES with 256, 384 or 512, nor EdDSA");
  }
  if (family == "HS") {
    if (private_key_file.empty()) {
      return invalid_argument("priv-key, the file with the secret, is missing");
    }
    Result<std::string> secret = read_file(kPrivate, private_key_file);
    if (!secret.ok()) return secret.status();
    if (secret->empty()) return wrong_file(kPrivate, private_key_file, "the file is empty");
    return std::unique_ptr<WebSignature>(std::make_unique<Secret>(*digest, *std::move(secret)));
  }
  if (public_key_file.empty() && private_key_file.empty()) {
    return invalid_argument("pub-key or priv-key is required");
  }
  if (edwards) return open_ed25519(public_key_file, private_key_file);

  const auto parse = [=, name = std::string(algorithm), hash = *digest](const std::string& pem) {
    return open_rsa_or_ecdsa(name, hash, public_key_file, private_key_file, pem);
  };
  if (private_key_file.empty()) return parse("");
  Result<std::string> text = read_file(kPrivate, private_key_file);
  if (!text.ok()) return text.status();
  auto signature =
      text->starts_with(kKeyRingHeader) ? open_key_ring(private_key_file, parse) : parse(*text);
  wipe(*text);
  return signature;
}

}  // namespace gatehouse::tls
