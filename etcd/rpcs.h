// Every RPC of etcd 3.7's client API and what the programs have to know of each. A new one gets its
// line in rpcs.cc, its handler in member/api, and, where its messages have keys, their rewriting in
// proxy/key_space; tests name what is missing.
//
// Any thread.
#pragma once

#include <cstdint>
#include <span>
#include <string_view>

#include "etcd/required.h"

namespace gatehouse::etcd {

enum class RpcKind : uint8_t { kUnary, kServerStream, kBidiStream };

// Where an RPC's messages have keys, which a proxy's --namespace rewrites.
enum class KeysIn : uint8_t {
  kNone,
  kMessages,
  kWholeStore,  // shows all there is, and cannot be cut down to a namespace
};

// Who may call an RPC while authentication is on. The variants of "root" differ in when the check
// is made, which decides the error that a request with two faults gets; that order is etcd's.
enum class Permission : uint8_t {
  kRoot,                 // the role root; checked before the handler runs
  kRootAfterValidation,  // checked by the handler, after the request's fields
  kRootOnApply,          // checked when the log entry is applied (member/apply/auth_layer.cc)
  kSelfOrRoot,           // the same, but users may ask about themselves and their own roles
  kUser,    // any authenticated user; checked before the handler, which may require more
  kKeys,    // permission for the keys involved; checked where they are read or written
  kPublic,  // anyone
};

// The work that an RPC asks of the members, by which a proxy queues it.
enum class Work : uint8_t {
  kExempt,  // never queued: renewals, streams, calls that wait for other clients, administration
  kKeyRead,
  kKeyWrite,
  kTransaction,
  kOtherRead,
  kLeaseRead,  // it may list the lease's keys
  kOtherList,
  kScan,  // of the whole store
  kOtherWrite,
  kLogin,
};

struct Rpc {
  std::string_view path;  // "/etcdserverpb.KV/Range"
  Required<Permission> permission;
  RpcKind kind = RpcKind::kUnary;
  // May be sent again when the answer got lost: it changes nothing, or twice is as good as once.
  bool repeatable = false;
  // etcd's Go client sends this unary read again after Unavailable. It does so for fewer RPCs than
  // are repeatable: not for a login, for example.
  bool client_retries = false;
  // The leader carries it out, whichever member is asked: others pass it on to it. Not reads, for
  // which a member only has to hear from the leader, and not what concerns the member that is
  // asked.
  bool for_leader = false;
  // For other clients, however long that takes.
  bool waits = false;
  Work work = Work::kExempt;
  KeysIn keys = KeysIn::kNone;
  // Of the JSON gateway, below the version; the second is an older one.
  std::string_view rest_path;
  std::string_view old_rest_path;

  std::string_view service() const { return path.substr(1, path.rfind('/') - 1); }
  std::string_view name() const { return path.substr(path.rfind('/') + 1); }
};

std::span<const Rpc> all_rpcs();
// Those that etcd does not have. A proxy has its own handlers for them.
std::span<const Rpc> extension_rpcs();

// Null if the path is in neither list.
const Rpc* find_rpc(std::string_view path);

}  // namespace gatehouse::etcd
