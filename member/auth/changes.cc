// The store's changes: memory and rows together.
#include <algorithm>
#include <utility>

#include "etcd/errors.h"
#include "member/auth/permission_order.h"
#include "member/auth/store.h"
#include "member/schema/meta.h"

namespace gatehouse::auth {

using backend::Bucket;

namespace {

// Older versions have let others in, which are kept.
bool is_valid_range(const authpb::Permission& permission) {
  const std::string& end = permission.range_end();
  if (permission.key().empty()) return false;
  return end.empty() || end == std::string_view("\0", 1) || permission.key() < end;
}

// False when it is not among them.
bool remove_role(authpb::User& user, std::string_view role) {
  auto& roles = *user.mutable_roles();
  const int before = roles.size();
  roles.erase(std::remove(roles.begin(), roles.end(), role), roles.end());
  return roles.size() != before;
}

}  // namespace

void Store::write(backend::Writer& writer, const authpb::User& user) {
  writer.put(Bucket::kAuthUsers, user.name(), user.SerializeAsString());
}

void Store::write(backend::Writer& writer, const authpb::Role& role) {
  writer.put(Bucket::kAuthRoles, role.name(), role.SerializeAsString());
}

void Store::next_revision(backend::Writer& writer) {
  const uint64_t next = revision() + 1;
  writer.put(Bucket::kAuth, schema::kAuthRevision, schema::encode_number(next));
  revision_.store(next, std::memory_order_release);
}

Status Store::enable(backend::Writer& writer) {
  const WriterLock lock(mutex_);
  if (enabled()) return Status();
  const User* root = find(kRoot);
  if (root == nullptr) return etcd::errors::kNoRootUser.status();
  if (!root->is_root) return etcd::errors::kNoRootRole.status();
  writer.put(Bucket::kAuth, schema::kAuthEnabled, schema::kAuthIsEnabled);
  narrowed_at_ = revision();
  enabled_.store(true, std::memory_order_release);
  return Status();
}

Status Store::disable(backend::Writer& writer) {
  const WriterLock lock(mutex_);
  if (!enabled()) return Status();
  writer.put(Bucket::kAuth, schema::kAuthEnabled, std::string_view("\0", 1));
  next_revision(writer);
  narrowed_at_ = revision();
  enabled_.store(false, std::memory_order_release);
  tokens_.clear();
  return Status();
}

Status Store::add_user(backend::Writer& writer, const std::string& name, std::string hash,
                       bool no_password) {
  const WriterLock lock(mutex_);
  if (name.empty()) return etcd::errors::kUserEmpty.status();
  if (name.size() > kMaxNameBytes) return etcd::errors::kNameTooLong.status();
  if (find(name) != nullptr) return etcd::errors::kUserExists.status();
  User user;
  user.row.set_name(name);
  user.row.mutable_options()->set_no_password(no_password);  // written also where it says nothing
  if (!no_password) user.row.set_password(std::move(hash));
  write(writer, user.row);
  user.added_at = revision() + 1;
  users_.emplace(name, std::move(user));
  next_revision(writer);
  return Status();
}

Status Store::delete_user(backend::Writer& writer, std::string_view name) {
  const WriterLock lock(mutex_);
  if (enabled() && name == kRoot) return etcd::errors::kInvalidAuthManagement.status();
  const auto found = users_.find(name);
  if (found == users_.end()) return etcd::errors::kUserNotFound.status();
  writer.remove(Bucket::kAuthUsers, name);
  tokens_.drop(name);
  users_.erase(found);
  next_revision(writer);
  narrowed_at_ = revision();
  return Status();
}

Status Store::change_password(backend::Writer& writer, std::string_view name, std::string hash) {
  const WriterLock lock(mutex_);
  const auto found = users_.find(name);
  if (found == users_.end()) return etcd::errors::kUserNotFound.status();
  authpb::User& user = found->second.row;
  if (user.options().no_password()) hash.clear();
  user.set_password(std::move(hash));
  write(writer, user);
  tokens_.drop(name);
  next_revision(writer);
  return Status();
}

Status Store::grant_role(backend::Writer& writer, std::string_view name, const std::string& role) {
  const WriterLock lock(mutex_);
  const auto found = users_.find(name);
  if (found == users_.end()) return etcd::errors::kUserNotFound.status();
  // The role root means something without a row.
  if (role != kRoot && !roles_.contains(role)) return etcd::errors::kRoleNotFound.status();
  const auto& held = found->second.row.roles();
  if (std::find(held.begin(), held.end(), role) != held.end()) return Status();
  auto& roles = *found->second.row.mutable_roles();
  *roles.Add() = role;
  std::sort(roles.begin(), roles.end());
  merge(found->second);
  write(writer, found->second.row);
  next_revision(writer);
  return Status();
}

Status Store::revoke_role(backend::Writer& writer, std::string_view name, std::string_view role) {
  const WriterLock lock(mutex_);
  if (enabled() && name == kRoot && role == kRoot)
    return etcd::errors::kInvalidAuthManagement.status();
  const auto found = users_.find(name);
  if (found == users_.end()) return etcd::errors::kUserNotFound.status();
  if (!remove_role(found->second.row, role)) return etcd::errors::kRoleNotGranted.status();
  merge(found->second);
  write(writer, found->second.row);
  next_revision(writer);
  narrowed_at_ = revision();
  return Status();
}

Status Store::add_role(backend::Writer& writer, const std::string& name) {
  const WriterLock lock(mutex_);
  if (name.empty()) return etcd::errors::kRoleEmpty.status();
  if (name.size() > kMaxNameBytes) return etcd::errors::kNameTooLong.status();
  if (roles_.contains(name)) return etcd::errors::kRoleExists.status();
  authpb::Role role;
  role.set_name(name);
  write(writer, role);
  roles_.emplace(name, std::move(role));
  next_revision(writer);
  return Status();
}

Status Store::delete_role(backend::Writer& writer, std::string_view name) {
  const WriterLock lock(mutex_);
  if (enabled() && name == kRoot) return etcd::errors::kInvalidAuthManagement.status();
  const auto found = roles_.find(name);
  if (found == roles_.end()) return etcd::errors::kRoleNotFound.status();
  writer.remove(Bucket::kAuthRoles, name);
  roles_.erase(found);
  for (auto& [user_name, user] : users_) {
    if (!remove_role(user.row, name)) continue;
    merge(user);
    write(writer, user.row);
  }
  next_revision(writer);
  narrowed_at_ = revision();
  return Status();
}

Status Store::grant_permission(backend::Writer& writer, std::string_view name,
                               const authpb::Permission& permission) {
  const WriterLock lock(mutex_);
  if (!is_valid_range(permission)) return etcd::errors::kInvalidAuthManagement.status();
  const auto role = roles_.find(name);
  if (role == roles_.end()) return etcd::errors::kRoleNotFound.status();
  auto& all = *role->second.mutable_keypermission();
  // Only the first of a key's entries is looked at: another with the same range_end is a second
  // one, and both count.
  const auto first = std::lower_bound(
      all.begin(), all.end(), permission,
      [](const authpb::Permission& a, const authpb::Permission& b) { return a.key() < b.key(); });
  if (first != all.end() && first->key() == permission.key() &&
      first->range_end() == permission.range_end()) {
    first->set_permtype(permission.permtype());
    narrowed_at_ = revision() + 1;  // it may have included reading
  } else {
    authpb::Permission& added = *all.Add();
    added.set_permtype(permission.permtype());
    added.set_key(permission.key());
    added.set_range_end(permission.range_end());
    sort_by_key(all);
  }
  write(writer, role->second);
  merge_holders_of(name);
  next_revision(writer);
  return Status();
}

Status Store::revoke_permission(backend::Writer& writer, std::string_view name,
                                std::string_view key, std::string_view range_end) {
  const WriterLock lock(mutex_);
  const auto role = roles_.find(name);
  if (role == roles_.end()) return etcd::errors::kRoleNotFound.status();
  auto& all = *role->second.mutable_keypermission();
  const int before = all.size();
  all.erase(std::remove_if(all.begin(), all.end(),
                           [&](const authpb::Permission& each) {
                             return each.key() == key && each.range_end() == range_end;
                           }),
            all.end());
  if (all.size() == before) return etcd::errors::kPermissionNotGranted.status();
  write(writer, role->second);
  merge_holders_of(name);
  next_revision(writer);
  narrowed_at_ = revision();
  return Status();
}

}  // namespace gatehouse::auth
