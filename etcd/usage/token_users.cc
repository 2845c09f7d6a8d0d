#include "etcd/usage/token_users.h"

#include <utility>

#include "common/codec/base64.h"
#include "common/codec/json_cursor.h"

namespace gatehouse::usage {
namespace {

std::optional<std::string> web_token_user(std::string_view token) {
  const size_t first = token.find('.');
  const size_t last = token.rfind('.');
  if (first == last) return std::nullopt;
  const Result<std::string> claims =
      codec::base64_decode(token.substr(first + 1, last - first - 1), codec::Base64Alphabet::kUrl);
  if (!claims.ok()) return std::nullopt;
  codec::JsonCursor cursor(*claims);
  codec::JsonString text;
  std::string scratch;
  if (!cursor.take('{')) return std::nullopt;
  for (bool first_member = true; cursor.next_member(first_member, text);) {
    if (text.text(scratch) == "username") {
      if (cursor.peek() != '"' || !cursor.read_string(text)) break;
      return std::string(text.text(scratch).substr(0, kMaxNameBytes));
    }
    if (!cursor.skip_value(1)) break;
  }
  return std::nullopt;
}

}  // namespace

const std::string* RecentTokens::find(std::string_view token) {
  if (const auto found = young_.find(token); found != young_.end()) return &found->second;
  const auto found = old_.find(token);
  if (found == old_.end()) return nullptr;
  add(token, found->second);
  return &young_.find(token)->second;
}

void RecentTokens::add(std::string_view token, std::string user) {
  if (token.size() > kMaxTokenBytes) return;
  if (young_.size() >= capacity_) old_ = std::exchange(young_, {});
  young_.insert_or_assign(std::string(token), std::move(user));
}

std::vector<std::pair<std::string, std::string>> RecentTokens::all() const {
  std::vector<std::pair<std::string, std::string>> pairs(old_.begin(), old_.end());
  pairs.insert(pairs.end(), young_.begin(), young_.end());
  return pairs;
}

std::vector<std::pair<std::string, std::string>> TokenUsers::all() {
  const MutexLock lock(mutex_);
  return logins_.all();
}

void TokenUsers::add(std::string_view token, std::string_view user) {
  if (web_token_user(token)) return;
  const MutexLock lock(mutex_);
  logins_.add(token, std::string(user));
}

std::optional<std::string> TokenUsers::find(std::string_view token) {
  if (std::optional<std::string> user = web_token_user(token)) return user;
  const MutexLock lock(mutex_);
  if (const std::string* user = logins_.find(token)) return *user;
  return std::nullopt;
}

}  // namespace gatehouse::usage
