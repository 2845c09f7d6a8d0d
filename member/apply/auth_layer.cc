// The layer that lets nobody have more than is theirs. Each member decides for itself, by the user
// and the revision that the entry names and by users and roles as they are before it: never by
// tokens, which members forget at different times.
#include <utility>

#include "etcd/errors.h"
#include "member/apply/decode.h"
#include "member/apply/layers.h"
#include "member/apply/permissions.h"
#include "member/mvcc/range.h"
#include "proto/rpc.pb.h"

namespace gatehouse::apply {

namespace {

class Auth final : public Applier {
 public:
  Auth(const Parts& parts, std::unique_ptr<Applier> next)
      : users_(parts.users), leases_(parts.lessor), next_(std::move(next)) {}

  Outcome apply(const Request& request) override {
    if (users_.enabled()) GATEHOUSE_RETURN_IF_ERROR(check(request));
    return next_->apply(request);
  }

 private:
  // What does not parse is for the next layer to refuse.
  Status check(const Request& request) const {
    const auth::Caller caller{request.username, request.auth_revision};
    const Permissions permissions(users_, leases_, caller);
    switch (request.kind) {
      case Kind::kPut: {
        PutView put;
        return parse_put(request.body, put) ? permissions.check_put(put) : Status();
      }
      case Kind::kDeleteRange: {
        DeleteView del;
        return parse_delete(request.body, del) ? permissions.check_delete(del) : Status();
      }
      case Kind::kTxn: {
        const DecodedTxn txn(request);
        return txn.ok() ? permissions.check_txn(*txn) : Status();
      }
      case Kind::kRange: {
        etcd::RangeQuery query;
        if (!etcd::parse_range_request(request.body, query)) return Status();
        return users_.check_read(caller, query.key, query.range_end);
      }
      case Kind::kLeaseRevoke: {
        etcdserverpb::LeaseRevokeRequest revoke;
        return decode(request, revoke) ? permissions.check_lease(revoke.id()) : Status();
      }
      case Kind::kAuthEnable:
      case Kind::kAuthDisable:
      case Kind::kAuthUserAdd:
      case Kind::kAuthUserDelete:
      case Kind::kAuthUserChangePassword:
      case Kind::kAuthUserGrantRole:
      case Kind::kAuthUserRevokeRole:
      case Kind::kAuthUserList:
      case Kind::kAuthRoleList:
      case Kind::kAuthRoleAdd:
      case Kind::kAuthRoleDelete:
      case Kind::kAuthRoleGrantPermission:
      case Kind::kAuthRoleRevokePermission:
        return users_.check_admin(caller);
      case Kind::kAuthUserGet: {
        // Everybody may know of themselves.
        etcdserverpb::AuthUserGetRequest get;
        const bool own = decode(request, get) && get.name() == request.username;
        return own ? Status() : users_.check_admin(caller);
      }
      case Kind::kAuthRoleGet: {
        etcdserverpb::AuthRoleGetRequest get;
        const bool held = decode(request, get) && users_.has_role(request.username, get.role());
        return held ? Status() : users_.check_admin(caller);
      }
      // The member that proposes these has checked the caller, or acts for itself. etcd applies
      // them unchecked, and members of a mixed cluster must agree.
      case Kind::kCompaction:
      case Kind::kLeaseGrant:
      case Kind::kAlarm:
      case Kind::kLeaseCheckpoint:
      case Kind::kAuthenticate:
      case Kind::kAuthStatus:
      case Kind::kClusterVersionSet:
      case Kind::kClusterMemberAttrSet:
      case Kind::kDowngradeInfoSet:
      case Kind::kDowngradeVersionTest:
        return Status();
      case Kind::kNone:
        break;
    }
    // The switch has no default, so that the compiler reports a kind without a rule.
    return etcd::errors::kPermissionDenied.status();
  }

  const auth::Store& users_;
  const lease::Lessor& leases_;
  const std::unique_ptr<Applier> next_;
};

}  // namespace

std::unique_ptr<Applier> auth_layer(const Parts& parts, std::unique_ptr<Applier> next) {
  return std::make_unique<Auth>(parts, std::move(next));
}

}  // namespace gatehouse::apply
