// Callers: who calls, and whether they may call at all.
//
// This is the only place in a member that turns credentials into a user. etcd/access/credentials.h
// picks them; a certificate counts only with --client-cert-auth.
//
// A bad token is an error, whatever certificate there is. A call that came through the REST gateway
// is never its certificate's. What a user may do with keys is decided elsewhere: by the entry's
// applying (member/apply), and by the methods that read.
//
// Thread: any; a loop's calls ask on their own.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "common/base/result.h"
#include "common/rpc/server.h"
#include "member/auth/store.h"
#include "member/auth/web_tokens.h"

namespace gatehouse::api {

// The token that the call came with, "Bearer " taken off.
std::optional<std::string_view> token_of(const rpc::ServerCall& call);

struct Identity {
  bool known = false;  // a certificate without a name makes somebody known who has none
  std::string name;
  uint64_t revision = 0;  // of the store of users when this was established

  auth::Caller caller() const { return {name, revision}; }
};

// What a method asks of its caller before all else.
enum class Access : uint8_t {
  kOpen,   // nothing, or it asks by itself, or the applying of its entry does
  kLater,  // the same, but see outdated()
  kUser,   // to be somebody
  kAdmin,  // to hold the role root
};

// What the table in etcd/rpcs.cc requires before the method's handler runs. The method has a row.
Access access_of(const rpc::Method& method);

// The peer of in-process calls that the member makes for itself. They run as root.
env::PeerInfo internal_peer();

class Callers {
 public:
  struct Options {
    bool certificates = false;  // their names count
    bool simple_tokens = true;
    const auth::WebTokens* web_tokens = nullptr;  // in place of simple ones; outlives it
  };

  // `users` outlives it.
  Callers(const auth::Store& users, const Options& options) : users_(users), options_(options) {}

  const auth::Store& users() const { return users_; }
  // Null where logins are not by them.
  const auth::WebTokens* web_tokens() const { return options_.web_tokens; }
  bool take_passwords() const { return options_.simple_tokens || options_.web_tokens != nullptr; }

  // Nobody, while authentication is off. Unauthenticated for a bad token.
  Result<Identity> identify(const rpc::ServerCall& call) const;
  Result<Identity> identify(const rpc::Metadata& metadata, const env::PeerInfo& peer) const;
  Status check(const Identity& who, Access access) const;
  // Both.
  Status check(const rpc::ServerCall& call, Access access) const;

  // The call has the token of a login that this member, having applied so much, may not have heard
  // of yet: it would be refused for nothing.
  bool may_be_known_later(const rpc::ServerCall& call, uint64_t applied) const;

 private:
  // A signed token cannot be taken back: it names its holder until it ends, also when that user has
  // another password since, or is gone. The applying of entries looks at the token's revision where
  // keys are concerned, and must not elsewhere, as etcd's members do not. So administrators, and
  // users who are gone, are asked here to log in again after any change of users and roles.
  bool outdated(const Identity& who) const;

  const auth::Store& users_;
  const Options options_;
};

}  // namespace gatehouse::api
