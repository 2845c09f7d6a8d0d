// SimpleTokens: who has logged in on which token, kept in memory. Every member hears of a login
// through the log; each forgets a token by itself, a while after it was last used there.
//
//   AbcdEfghIjklMnop.1234     16 letters, and the index that was applied before the login's entry
//
// Threads: any.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>

#include "common/base/mutex.h"

namespace gatehouse::auth {

inline constexpr size_t kTokenLetters = 16;

// Nothing when it cannot be a token.
std::optional<uint64_t> token_index(std::string_view token);

class SimpleTokens {
 public:
  // Monotonic milliseconds, from any thread.
  using Clock = std::function<uint64_t()>;

  SimpleTokens(uint64_t ttl_ms, Clock now_ms) : ttl_ms_(ttl_ms), now_ms_(std::move(now_ms)) {}

  void add(std::string token, std::string_view user);
  // Whose it is; it has its whole time again.
  std::optional<std::string> find(std::string_view token) const;

  // The user is gone, or has another password.
  void drop(std::string_view user);
  void clear();
  size_t size() const;

 private:
  static constexpr uint64_t kSweepMs = 1000;

  struct Token {
    std::string user;
    std::atomic<uint64_t> used_ms;
  };
  struct Hash {
    using is_transparent = void;
    size_t operator()(std::string_view text) const { return std::hash<std::string_view>{}(text); }
  };

  const uint64_t ttl_ms_;
  const Clock now_ms_;
  mutable SharedMutex mutex_;
  std::unordered_map<std::string, std::unique_ptr<Token>, Hash, std::equal_to<>> tokens_
      GUARDED_BY(mutex_);
  uint64_t swept_ms_ GUARDED_BY(mutex_) = 0;
};

}  // namespace gatehouse::auth
