#include "member/auth/store.h"

#include <algorithm>
#include <utility>

#include "etcd/access_grant.h"
#include "etcd/canonical/stored.h"
#include "etcd/errors.h"
#include "member/schema/meta.h"

namespace gatehouse::auth {

using backend::Bucket;

namespace {

bool holds(const authpb::User& user, std::string_view role) {
  return std::find(user.roles().begin(), user.roles().end(), role) != user.roles().end();
}

template <typename Row>
Status read_rows(const backend::Reader& rows, Bucket bucket,
                 std::map<std::string, Row, std::less<>>& out) {
  Status status;
  rows.scan(bucket, {}, {}, [&](std::string_view name, std::string_view value) {
    Row row;
    if (!canonical::decode_stored(value, row, canonical::WideTags::kSkip)) {
      status = Status(StatusCode::kDataLoss, "the row of \"" + std::string(name) + "\" in bucket " +
                                                 std::string(backend::bucket_name(bucket)) +
                                                 " cannot be read");
      return false;
    }
    out.emplace(name, std::move(row));
    return true;
  });
  return status;
}

}  // namespace

Store::Store(uint64_t token_ttl_ms, SimpleTokens::Clock now_ms)
    : tokens_(token_ttl_ms, std::move(now_ms)) {}

Status Store::restore(const backend::Reader& rows) {
  std::map<std::string, authpb::User, std::less<>> users;
  std::map<std::string, authpb::Role, std::less<>> roles;
  GATEHOUSE_RETURN_IF_ERROR(read_rows(rows, Bucket::kAuthUsers, users));
  GATEHOUSE_RETURN_IF_ERROR(read_rows(rows, Bucket::kAuthRoles, roles));
  std::string_view value;
  const uint64_t revision =
      rows.get(Bucket::kAuth, schema::kAuthRevision, value) ? schema::decode_number(value) : 1;
  const bool enabled =
      rows.get(Bucket::kAuth, schema::kAuthEnabled, value) && value == schema::kAuthIsEnabled;

  const WriterLock lock(mutex_);
  roles_ = std::move(roles);
  users_.clear();
  for (auto& [name, row] : users) {
    User& user = users_[name];
    user.row = std::move(row);
    merge(user);
  }
  revision_ = revision;
  narrowed_at_ = revision;
  enabled_ = enabled;
  // Which of them were dropped by what this member did not see, nobody tells it.
  tokens_.clear();
  return Status();
}

const Store::User* Store::find(std::string_view name) const {
  const auto found = users_.find(name);
  return found == users_.end() ? nullptr : &found->second;
}

// The order of roles and permissions is that of the rows: see key_ranges.h.
void Store::merge(User& user) const {
  user.is_root = holds(user.row, kRoot);
  user.readable = KeyRanges();
  user.writable = KeyRanges();
  for (const std::string& name : user.row.roles()) {
    const auto role = roles_.find(name);
    if (role == roles_.end()) continue;
    for (const authpb::Permission& each : role->second.keypermission()) {
      const authpb::Permission::Type type = each.permtype();
      const bool both = type == authpb::Permission::READWRITE;
      if (both || type == authpb::Permission::READ) user.readable.add(each.key(), each.range_end());
      if (both || type == authpb::Permission::WRITE)
        user.writable.add(each.key(), each.range_end());
    }
  }
}

void Store::merge_holders_of(std::string_view role) {
  for (auto& [name, user] : users_) {
    if (holds(user.row, role)) merge(user);
  }
}

uint64_t Store::access_version() const {
  const ReaderLock lock(mutex_);
  return etcd::access_version(revision(), enabled());
}

uint64_t Store::oldest_valid_version() const {
  const ReaderLock lock(mutex_);
  return etcd::access_version(narrowed_at_, enabled());
}

bool Store::may_still_read(std::string_view user, uint64_t since, std::string_view key,
                           std::string_view range_end) const {
  if (!enabled()) return true;
  const ReaderLock lock(mutex_);
  const User* found = find(user);
  if (found == nullptr || found->added_at > etcd::auth_revision_of(since)) return false;
  return found->is_root || found->readable.allow(key, range_end);
}

Status Store::check_admin(Caller caller) const {
  if (!enabled()) return Status();
  if (caller.name.empty()) return etcd::errors::kUserEmpty.status();
  const ReaderLock lock(mutex_);
  const User* user = find(caller.name);
  if (user == nullptr) return etcd::errors::kUserNotFound.status();
  return user->is_root ? Status() : etcd::errors::kPermissionDenied.status();
}

Result<const Store::User*> Store::find_current(Caller caller) const {
  if (caller.revision == 0) return etcd::errors::kUserEmpty.status();
  if (caller.revision < revision()) return etcd::errors::kOldAuthRevision.status();
  const User* user = find(caller.name);
  if (user == nullptr) return etcd::errors::kPermissionDenied.status();
  return user;
}

Status Store::check_keys(Caller caller, std::string_view key, std::string_view range_end,
                         KeyRanges User::*allowed) const {
  if (!enabled()) return Status();
  const ReaderLock lock(mutex_);
  const Result<const User*> found = find_current(caller);
  if (!found.ok()) return found.status();
  const User* user = *found;
  return user->is_root || (user->*allowed).allow(key, range_end)
             ? Status()
             : etcd::errors::kPermissionDenied.status();
}

Status Store::check_read(Caller caller, std::string_view key, std::string_view range_end) const {
  return check_keys(caller, key, range_end, &User::readable);
}

Status Store::check_write(Caller caller, std::string_view key, std::string_view range_end) const {
  return check_keys(caller, key, range_end, &User::writable);
}

Result<std::string> Store::permitted_until(Caller caller, Use use, std::string_view key) const {
  if (!enabled()) return std::string();
  const ReaderLock lock(mutex_);
  const Result<const User*> found = find_current(caller);
  if (!found.ok()) return found.status();
  const User& user = **found;
  if (user.is_root) return std::string();
  const auto end = (use == Use::kRead ? user.readable : user.writable).allowed_until(key);
  if (!end) return etcd::errors::kPermissionDenied.status();
  return std::string(*end);
}

bool Store::has_role(std::string_view user, std::string_view role) const {
  const ReaderLock lock(mutex_);
  const User* found = find(user);
  return found != nullptr && holds(found->row, role);
}

Result<Store::Login> Store::login(std::string_view user) const {
  const ReaderLock lock(mutex_);
  if (!enabled()) return etcd::errors::kAuthNotEnabled.status();
  const User* found = find(user);
  if (found == nullptr) return Login{false, {}, revision()};
  if (found->row.options().no_password()) return etcd::errors::kNoPasswordUser.status();
  return Login{true, found->row.password(), revision()};
}

bool Store::takes_password(std::string_view user) const {
  const ReaderLock lock(mutex_);
  const User* found = find(user);
  return found != nullptr && !found->row.options().no_password();
}

Result<std::vector<std::string>> Store::roles_of(std::string_view user) const {
  const ReaderLock lock(mutex_);
  const User* found = find(user);
  if (found == nullptr) return etcd::errors::kUserNotFound.status();
  return std::vector<std::string>(found->row.roles().begin(), found->row.roles().end());
}

Result<std::vector<authpb::Permission>> Store::permissions_of(std::string_view role) const {
  const ReaderLock lock(mutex_);
  const auto found = roles_.find(role);
  if (found == roles_.end()) return etcd::errors::kRoleNotFound.status();
  if (role == kRoot) {
    authpb::Permission everything;
    everything.set_permtype(authpb::Permission::READWRITE);
    everything.set_range_end(std::string(1, '\0'));
    return std::vector<authpb::Permission>{std::move(everything)};
  }
  const auto& permissions = found->second.keypermission();
  return std::vector<authpb::Permission>(permissions.begin(), permissions.end());
}

std::vector<std::string> Store::users() const {
  const ReaderLock lock(mutex_);
  std::vector<std::string> names;
  for (const auto& [name, user] : users_) names.push_back(name);
  return names;
}

std::vector<std::string> Store::roles() const {
  const ReaderLock lock(mutex_);
  std::vector<std::string> names;
  for (const auto& [name, role] : roles_) names.push_back(name);
  return names;
}

}  // namespace gatehouse::auth
