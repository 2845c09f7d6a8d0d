// WebTokens: logins that need no memory. A token says by itself who has logged in, at which
// revision of users and roles, and until when; its signature says that a member wrote it (JWT, RFC
// 7519).
//
//   {"alg":"RS256","typ":"JWT"} . {"exp":1797633109,"revision":7,"username":"root"} . signature
//
// Threads: any.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>

#include "common/base/mutex.h"
#include "common/base/result.h"
#include "common/tls/web_signature.h"

namespace gatehouse::auth {

class WebTokens {
 public:
  struct Options {
    std::string algorithm;  // "RS256": see tls::WebSignature, of which the files are, too
    std::string public_key_file;
    std::string private_key_file;
    std::chrono::milliseconds ttl{300'000};
  };
  // Seconds since 1970.
  using Clock = std::function<double()>;

  static Result<std::unique_ptr<WebTokens>> open(const Options& options, Clock now);

  struct Login {
    std::string user;
    uint64_t revision = 0;
  };

  // Takes milliseconds: not on an event loop. Unknown, in etcd's words, without a private key.
  Result<std::string> issue(const Login& login) const;
  // Nothing for a token that is none, is not ours, or has ended.
  std::optional<Login> find(std::string_view token) const;

 private:
  // Tokens whose signatures were right: a client sends the same one with each call.
  static constexpr size_t kMaxKnown = 32'768;  // well above one for each host of a large fleet

  struct Claims {
    Login login;
    double begins = 0;
    double ends = 0;
  };
  struct Hash {
    using is_transparent = void;
    size_t operator()(std::string_view text) const { return std::hash<std::string_view>{}(text); }
  };

  WebTokens(const Options& options, std::unique_ptr<tls::WebSignature> signature, Clock now);
  std::optional<Claims> verify(std::string_view token) const;

  const Options options_;
  const std::unique_ptr<tls::WebSignature> signature_;
  const Clock now_;
  mutable SharedMutex mutex_;
  mutable std::unordered_map<std::string, Claims, Hash, std::equal_to<>> known_ GUARDED_BY(mutex_);
};

}  // namespace gatehouse::auth
