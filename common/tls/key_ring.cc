#include "common/tls/key_ring.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "common/base/file_state.h"
#include "common/base/mutex.h"
#include "common/tls/files.h"

namespace gatehouse::tls {
namespace {

class KeyRing final : public WebSignature {
 public:
  KeyRing(std::string path, SigningKeyParser parse)
      : path_(std::move(path)), parse_(std::move(parse)) {}

  Status reload() const {
    const MutexLock lock(mutex_);
    const FileState state = file_state(path_);
    if (keys_ != nullptr && state == loaded_) return {};
    Result<std::string> text = read_file("priv-key", path_);
    if (!text.ok()) return text.status();
    Result<List> keys = parse_all(*text);
    wipe(*text);
    if (!keys.ok()) return keys.status();
    keys_ = std::make_shared<const List>(*std::move(keys));
    loaded_ = state;
    return {};
  }

  bool can_sign() const override { return true; }
  Result<std::string> sign(std::string_view text) const override {
    return current()->front()->sign(text);
  }
  bool verify(std::string_view text, std::string_view signature) const override {
    const auto keys = current();
    return std::any_of(keys->begin(), keys->end(),
                       [&](const auto& key) { return key->verify(text, signature); });
  }

 private:
  using List = std::vector<std::shared_ptr<const WebSignature>>;

  Result<List> parse_all(const std::string& text) const {
    constexpr std::string_view kBegin = "-----BEGIN ";
    List keys;
    for (size_t at = text.find(kBegin); at != std::string::npos;) {
      const size_t next = text.find(kBegin, at + 1);
      std::string pem = text.substr(at, next - at);
      Result<std::unique_ptr<WebSignature>> key = parse_(pem);
      wipe(pem);
      if (!key.ok()) return key.status();
      keys.emplace_back(*std::move(key));
      at = next;
    }
    if (keys.empty()) return invalid_argument("priv-key " + path_ + ": the key ring is empty");
    return keys;
  }

  std::shared_ptr<const List> current() const {
    static_cast<void>(reload());
    const MutexLock lock(mutex_);
    return keys_;
  }

  const std::string path_;
  const SigningKeyParser parse_;
  mutable Mutex mutex_;
  mutable FileState loaded_ GUARDED_BY(mutex_);
  mutable std::shared_ptr<const List> keys_ GUARDED_BY(mutex_);
};

}  // namespace

Result<std::unique_ptr<WebSignature>> open_key_ring(std::string path, SigningKeyParser parse) {
  auto ring = std::make_unique<KeyRing>(std::move(path), std::move(parse));
  GATEHOUSE_RETURN_IF_ERROR(ring->reload());
  return std::unique_ptr<WebSignature>(std::move(ring));
}

}  // namespace gatehouse::tls
