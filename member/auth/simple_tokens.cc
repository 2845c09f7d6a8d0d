#include "member/auth/simple_tokens.h"

#include <utility>

#include "common/base/ascii.h"

namespace gatehouse::auth {

std::optional<uint64_t> token_index(std::string_view token) {
  const size_t dot = token.find('.');
  if (dot == std::string_view::npos) return std::nullopt;
  return ascii::parse_integer<uint64_t>(token.substr(dot + 1));
}

void SimpleTokens::add(std::string token, std::string_view user) {
  const uint64_t now_ms = now_ms_();
  auto added = std::make_unique<Token>();
  added->user = user;
  added->used_ms = now_ms;
  const WriterLock lock(mutex_);
  // Logins are what makes them many.
  if (now_ms >= swept_ms_ + kSweepMs) {
    swept_ms_ = now_ms;
    std::erase_if(tokens_, [&](const auto& each) {
      return each.second->used_ms.load(std::memory_order_relaxed) + ttl_ms_ <= now_ms;
    });
  }
  tokens_.insert_or_assign(std::move(token), std::move(added));
}

std::optional<std::string> SimpleTokens::find(std::string_view token) const {
  const uint64_t now_ms = now_ms_();
  const ReaderLock lock(mutex_);
  const auto found = tokens_.find(token);
  if (found == tokens_.end()) return std::nullopt;
  std::atomic<uint64_t>& used_ms = found->second->used_ms;
  const uint64_t used = used_ms.load(std::memory_order_relaxed);
  if (used + ttl_ms_ <= now_ms) return std::nullopt;
  if (used < now_ms) used_ms.store(now_ms, std::memory_order_relaxed);
  return found->second->user;
}

void SimpleTokens::drop(std::string_view user) {
  const WriterLock lock(mutex_);
  std::erase_if(tokens_, [&](const auto& each) { return each.second->user == user; });
}

void SimpleTokens::clear() {
  const WriterLock lock(mutex_);
  tokens_.clear();
}

size_t SimpleTokens::size() const {
  const ReaderLock lock(mutex_);
  return tokens_.size();
}

}  // namespace gatehouse::auth
