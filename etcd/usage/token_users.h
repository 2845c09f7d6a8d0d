// TokenUsers: the users behind tokens, as far as a proxy can know them. It remembers the logins
// that it forwards and reads the name in a JWT. It verifies nothing, so the names are for reports
// only.
//
// Thread: any.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "common/base/mutex.h"
#include "etcd/usage/names.h"

namespace gatehouse::usage {

// Users by token. Holds at least the `capacity` most recently used, and at most twice as many. Not
// thread-safe.
class RecentTokens {
 public:
  explicit RecentTokens(size_t capacity) : capacity_(capacity) {}

  // Null if unknown. Valid until the next call.
  const std::string* find(std::string_view token);
  void add(std::string_view token, std::string user);
  // The less recently used first.
  std::vector<std::pair<std::string, std::string>> all() const;

 private:
  static constexpr size_t kMaxTokenBytes = 2048;

  const size_t capacity_;
  NameMap<std::string> young_;
  NameMap<std::string> old_;
};

class TokenUsers {
 public:
  void add(std::string_view token, std::string_view user);
  std::optional<std::string> find(std::string_view token);
  // The arguments of add() that reproduce it.
  std::vector<std::pair<std::string, std::string>> all();

 private:
  static constexpr size_t kMaxLogins = 10'000;

  Mutex mutex_;
  RecentTokens logins_ GUARDED_BY(mutex_){kMaxLogins};
};

}  // namespace gatehouse::usage
