// The RPCs that maintain the records of services.
#pragma once

#include <string_view>

namespace gatehouse::agent {

inline constexpr std::string_view kGrantPath = "/etcdserverpb.Lease/LeaseGrant";
inline constexpr std::string_view kRevokePath = "/etcdserverpb.Lease/LeaseRevoke";
inline constexpr std::string_view kKeepAlivePath = "/etcdserverpb.Lease/LeaseKeepAlive";
inline constexpr std::string_view kTimeToLivePath = "/etcdserverpb.Lease/LeaseTimeToLive";
inline constexpr std::string_view kTxnPath = "/etcdserverpb.KV/Txn";

}  // namespace gatehouse::agent
