// Store: users, roles and what they may do, as the log has it.
//
//   user  u  {ru, rz}  ──>  role ru  READ [a,c), WRITE [c,e)
//                           role rz  READ t+                    ──>  u reads [a,c) t+, writes [c,e)
//
// Rows are etcd's (auth, authUsers, authRoles). Each change gives the store a new revision; a
// caller whose identity was established at an older one is refused where keys are concerned, so
// that every member decides alike on the same entry.
//
// Threads: changes are the writer's (the apply thread); questions come from any, at any time.
#pragma once

#include <atomic>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/mutex.h"
#include "common/base/result.h"
#include "member/auth/key_ranges.h"
#include "member/auth/simple_tokens.h"
#include "member/backend/backend.h"
#include "proto/auth.pb.h"

namespace gatehouse::auth {

// Both the user and the role that may do everything.
inline constexpr std::string_view kRoot = "root";
// Names are keys of buckets.
inline constexpr size_t kMaxNameBytes = 32768;

// Who asks: a user, and the store's revision when that was established. Nobody: {"", 0}.
struct Caller {
  std::string_view name;
  uint64_t revision = 0;
};

class Store {
 public:
  // Tokens end `token_ttl_ms` after their last use.
  Store(uint64_t token_ttl_ms, SimpleTokens::Clock now_ms);

  // Writer. Forgets all and reads the rows; again when a snapshot has replaced the database.
  // DataLoss where a row is none.
  Status restore(const backend::Reader& rows);

  // --- Questions. All are answered "yes" while authentication is off.

  bool enabled() const { return enabled_.load(std::memory_order_acquire); }
  uint64_t revision() const { return revision_.load(std::memory_order_acquire); }
  // Both as one number; see etcd/access_grant.h.
  uint64_t access_version() const;
  // Nobody has lost a permission after this access version.
  uint64_t oldest_valid_version() const;

  // Whether a user who existed at the access version `since` may read the range now. A new user of
  // the same name is someone else.
  bool may_still_read(std::string_view user, uint64_t since, std::string_view key,
                      std::string_view range_end) const;
  // Holds the role root. Which revision the caller is of does not matter.
  Status check_admin(Caller caller) const;
  // Ranges as requests spell them. A request is refused in the order: nobody, old revision, denied.
  Status check_read(Caller caller, std::string_view key, std::string_view range_end) const;
  Status check_write(Caller caller, std::string_view key, std::string_view range_end) const;
  // The same for one key. If it is permitted, so is every key from there up to, but not including,
  // the result; "" means all following keys.
  enum class Use : uint8_t { kRead, kWrite };
  Result<std::string> permitted_until(Caller caller, Use use, std::string_view key) const;
  bool has_role(std::string_view user, std::string_view role) const;

  // What a password is to be compared with, and the revision at which that was so. Errors are those
  // of a login: authentication is off; the user logs in by certificate only.
  struct Login {
    bool exists = false;
    std::string hash;  // "": nobody can log in
    uint64_t revision = 0;
  };
  Result<Login> login(std::string_view user) const;

  // Of who has logged in.
  SimpleTokens& tokens() { return tokens_; }
  const SimpleTokens& tokens() const { return tokens_; }

  // --- Changes. Writer; rows become durable with the transaction that `writer` is in. An error
  // means that nothing has changed.

  Status enable(backend::Writer& writer);
  Status disable(backend::Writer& writer);

  // `hash`: as password.h makes it; "" for a user who can never log in.
  Status add_user(backend::Writer& writer, const std::string& name, std::string hash,
                  bool no_password);
  Status delete_user(backend::Writer& writer, std::string_view name);
  // Does not change whether the user may have a password.
  Status change_password(backend::Writer& writer, std::string_view name, std::string hash);
  Status grant_role(backend::Writer& writer, std::string_view user, const std::string& role);
  Status revoke_role(backend::Writer& writer, std::string_view user, std::string_view role);

  Status add_role(backend::Writer& writer, const std::string& name);
  Status delete_role(backend::Writer& writer, std::string_view name);
  Status grant_permission(backend::Writer& writer, std::string_view role,
                          const authpb::Permission& permission);
  Status revoke_permission(backend::Writer& writer, std::string_view role, std::string_view key,
                           std::string_view range_end);

  // --- What is there, sorted by name.

  Result<std::vector<std::string>> roles_of(std::string_view user) const;
  // The role root has everything, whatever its row says.
  Result<std::vector<authpb::Permission>> permissions_of(std::string_view role) const;
  // False for one who logs in by certificate only, and where there is no such user.
  bool takes_password(std::string_view user) const;
  std::vector<std::string> users() const;
  std::vector<std::string> roles() const;

 private:
  struct User {
    authpb::User row;
    bool is_root = false;   // holds the role
    uint64_t added_at = 0;  // the revision; 0 if the user was loaded from the database
    KeyRanges readable;
    KeyRanges writable;
  };

  const User* find(std::string_view name) const REQUIRES_SHARED(mutex_);
  Result<const User*> find_current(Caller caller) const REQUIRES_SHARED(mutex_);
  Status check_keys(Caller caller, std::string_view key, std::string_view range_end,
                    KeyRanges User::*allowed) const;
  void merge(User& user) const REQUIRES(mutex_);
  void merge_holders_of(std::string_view role) REQUIRES(mutex_);

  void write(backend::Writer& writer, const authpb::User& user);
  void write(backend::Writer& writer, const authpb::Role& role);
  void next_revision(backend::Writer& writer);

  std::atomic<bool> enabled_{false};
  std::atomic<uint64_t> revision_{1};
  mutable SharedMutex mutex_;
  std::map<std::string, User, std::less<>> users_ GUARDED_BY(mutex_);
  std::map<std::string, authpb::Role, std::less<>> roles_ GUARDED_BY(mutex_);
  uint64_t narrowed_at_ GUARDED_BY(mutex_) = 1;  // the last revision that may have removed access
  SimpleTokens tokens_;
};

}  // namespace gatehouse::auth
