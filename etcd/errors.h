// etcd's errors: the code and the text of each. Clients match on both, so neither may change.
// Those with the code Unknown have none in etcd and are told apart by their texts alone.
#pragma once

#include <string>
#include <string_view>

#include "common/base/status.h"

namespace gatehouse::etcd::errors {

struct Error {
  StatusCode code;
  std::string_view text;

  Status status() const { return with_code(code); }
  // For the few places where etcd sends this text under another code.
  Status with_code(StatusCode other) const { return {other, std::string(text)}; }
  // By the text, as etcd's clients do: codes differ between releases.
  bool matches(const Status& status) const { return status.message() == text; }
};

inline constexpr std::string_view kPrefix = "etcdserver: ";

// ---- Keys and transactions

inline constexpr Error kEmptyKey{StatusCode::kInvalidArgument, "etcdserver: key is not provided"};
inline constexpr Error kKeyNotFound{StatusCode::kInvalidArgument, "etcdserver: key not found"};
inline constexpr Error kValueProvided{StatusCode::kInvalidArgument,
                                      "etcdserver: value is provided"};
inline constexpr Error kLeaseProvided{StatusCode::kInvalidArgument,
                                      "etcdserver: lease is provided"};
inline constexpr Error kTooManyOps{StatusCode::kInvalidArgument,
                                   "etcdserver: too many operations in txn request"};
inline constexpr Error kDuplicateKey{StatusCode::kInvalidArgument,
                                     "etcdserver: duplicate key given in txn request"};
inline constexpr Error kInvalidSortOption{StatusCode::kInvalidArgument,
                                          "etcdserver: invalid sort option"};
inline constexpr Error kCompacted{StatusCode::kOutOfRange,
                                  "etcdserver: mvcc: required revision has been compacted"};
inline constexpr Error kFutureRevision{StatusCode::kOutOfRange,
                                       "etcdserver: mvcc: required revision is a future revision"};
inline constexpr Error kNoSpace{StatusCode::kResourceExhausted,
                                "etcdserver: mvcc: database space exceeded"};

// ---- Leases

inline constexpr Error kLeaseNotFound{StatusCode::kNotFound,
                                      "etcdserver: requested lease not found"};
inline constexpr Error kLeaseExists{StatusCode::kFailedPrecondition,
                                    "etcdserver: lease already exists"};
inline constexpr Error kLeaseTtlTooLarge{StatusCode::kOutOfRange,
                                         "etcdserver: too large lease TTL"};

// ---- Any request

inline constexpr Error kRequestTooLarge{StatusCode::kInvalidArgument,
                                        "etcdserver: request is too large"};
inline constexpr Error kTooManyRequests{StatusCode::kUnknown, "etcdserver: too many requests"};
inline constexpr Error kNoLeader{StatusCode::kUnavailable, "etcdserver: no leader"};
inline constexpr Error kNotLeader{StatusCode::kFailedPrecondition, "etcdserver: not leader"};
inline constexpr Error kTimedOut{StatusCode::kUnavailable, "etcdserver: request timed out"};
inline constexpr Error kLeaderFailed{
    StatusCode::kUnavailable,
    "etcdserver: request timed out, possibly due to previous leader failure"};
inline constexpr Error kStopped{StatusCode::kUnavailable, "etcdserver: server stopped"};
inline constexpr Error kCanceled{StatusCode::kCanceled, "etcdserver: request canceled"};
inline constexpr Error kDeadlineExceeded{StatusCode::kDeadlineExceeded,
                                         "etcdserver: context deadline exceeded"};
inline constexpr Error kNotForLearner{StatusCode::kFailedPrecondition,
                                      "etcdserver: rpc not supported for learner"};
inline constexpr Error kCorrupt{StatusCode::kDataLoss, "etcdserver: corrupt cluster"};
inline constexpr Error kUnknownMethod{StatusCode::kUnknown, "etcdserver: unknown method"};
inline constexpr Error kUndecodable{
    StatusCode::kInternal,
    "grpc: error unmarshalling request: proto: cannot parse invalid wire-format data"};

// ---- Membership

inline constexpr Error kMemberNotFound{StatusCode::kNotFound, "etcdserver: member not found"};
inline constexpr Error kMemberExists{StatusCode::kFailedPrecondition,
                                     "etcdserver: member ID already exist"};
inline constexpr Error kPeerUrlExists{StatusCode::kFailedPrecondition,
                                      "etcdserver: Peer URLs already exists"};
inline constexpr Error kBadMemberUrls{StatusCode::kInvalidArgument,
                                      "etcdserver: given member URLs are invalid"};
inline constexpr Error kTooManyLearners{StatusCode::kFailedPrecondition,
                                        "etcdserver: too many learner members in cluster"};
inline constexpr Error kNotLearner{StatusCode::kFailedPrecondition,
                                   "etcdserver: can only promote a learner member"};
inline constexpr Error kLearnerNotReady{
    StatusCode::kFailedPrecondition,
    "etcdserver: can only promote a learner member which is in sync with leader"};
inline constexpr Error kTooFewStarted{
    StatusCode::kUnknown, "etcdserver: re-configuration failed due to not enough started members"};
inline constexpr Error kUnhealthy{StatusCode::kUnavailable, "etcdserver: unhealthy cluster"};
inline constexpr Error kBadTransferee{StatusCode::kFailedPrecondition,
                                      "etcdserver: bad leader transferee"};
inline constexpr Error kTransferTimedOut{
    StatusCode::kUnknown, "etcdserver: request timed out, leader transfer took too long"};

// ---- Downgrade

inline constexpr Error kBadVersionFormat{StatusCode::kInvalidArgument,
                                         "etcdserver: wrong downgrade target version format"};
inline constexpr Error kBadDowngradeTarget{StatusCode::kInvalidArgument,
                                           "etcdserver: invalid downgrade target version"};
inline constexpr Error kNoClusterVersion{StatusCode::kFailedPrecondition,
                                         "etcdserver: cluster version not found during downgrade"};
inline constexpr Error kDowngradeInProgress{StatusCode::kFailedPrecondition,
                                            "etcdserver: cluster has a downgrade job in progress"};

// ---- Users and roles

inline constexpr Error kAuthNotEnabled{StatusCode::kFailedPrecondition,
                                       "etcdserver: authentication is not enabled"};
inline constexpr Error kNoRootUser{StatusCode::kFailedPrecondition,
                                   "etcdserver: root user does not exist"};
inline constexpr Error kNoRootRole{StatusCode::kFailedPrecondition,
                                   "etcdserver: root user does not have root role"};
inline constexpr Error kUserExists{StatusCode::kFailedPrecondition,
                                   "etcdserver: user name already exists"};
inline constexpr Error kUserEmpty{StatusCode::kInvalidArgument, "etcdserver: user name is empty"};
inline constexpr Error kUserNotFound{StatusCode::kFailedPrecondition,
                                     "etcdserver: user name not found"};
inline constexpr Error kRoleExists{StatusCode::kFailedPrecondition,
                                   "etcdserver: role name already exists"};
inline constexpr Error kRoleEmpty{StatusCode::kInvalidArgument, "etcdserver: role name is empty"};
inline constexpr Error kRoleNotFound{StatusCode::kFailedPrecondition,
                                     "etcdserver: role name not found"};
inline constexpr Error kLoginFailed{
    StatusCode::kInvalidArgument, "etcdserver: authentication failed, invalid user ID or password"};
inline constexpr Error kPermissionNotGiven{StatusCode::kInvalidArgument,
                                           "etcdserver: permission not given"};
inline constexpr Error kPermissionDenied{StatusCode::kPermissionDenied,
                                         "etcdserver: permission denied"};
inline constexpr Error kRoleNotGranted{StatusCode::kFailedPrecondition,
                                       "etcdserver: role is not granted to the user"};
inline constexpr Error kPermissionNotGranted{StatusCode::kFailedPrecondition,
                                             "etcdserver: permission is not granted to the role"};
inline constexpr Error kInvalidToken{StatusCode::kUnauthenticated,
                                     "etcdserver: invalid auth token"};
inline constexpr Error kInvalidAuthManagement{StatusCode::kInvalidArgument,
                                              "etcdserver: invalid auth management"};
inline constexpr Error kOldAuthRevision{StatusCode::kInvalidArgument,
                                        "etcdserver: revision of auth store is old"};
inline constexpr Error kNoPasswordUser{
    StatusCode::kUnknown, "auth: authentication failed, password was given for no password user"};
inline constexpr Error kPasswordTooLong{StatusCode::kUnknown,
                                        "bcrypt: password length exceeds 72 bytes"};

// ---- Not etcd's: its members end the process in these cases

inline constexpr Error kNameTooLong{StatusCode::kInvalidArgument,
                                    "etcdserver: the name is longer than 32768 bytes"};
inline constexpr Error kUndecodableEntry{StatusCode::kInternal,
                                         "etcdserver: the log has a request that is none"};

}  // namespace gatehouse::etcd::errors
