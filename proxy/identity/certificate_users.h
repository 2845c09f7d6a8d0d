// CertificateUsers: clients that show a certificate and no token are, at the members, the user that
// the certificate names, as if they had connected there:
//
//   client ──certificate, CN=app──> proxy ──authorization: token of app──> member
//
// A token is good for one revision of users and roles. A call that is refused because there is a
// newer one makes the proxy ask for it; etcd's clients repeat such calls by themselves.
//
// Thread: the executor's.
#pragma once

#include <functional>
#include <memory>
#include <string_view>

#include "common/env/executor.h"
#include "common/env/lifetime.h"
#include "common/http/exchange.h"
#include "common/rpc/client.h"
#include "proxy/identity/auth_revision.h"
#include "proxy/identity/voucher.h"

namespace gatehouse::identity {

class CertificateUsers {
 public:
  using Start = std::function<std::unique_ptr<http::StreamHandler>(http::ServerStream&)>;

  // The arguments are those of AuthRevision.
  CertificateUsers(env::Executor& executor, Voucher& voucher, rpc::CallTarget& members,
                   log::Logger logger, bool polls);
  ~CertificateUsers();

  // What `start` makes of the request, which has a token where its client needs one.
  std::unique_ptr<http::StreamHandler> start(http::ServerStream& stream, const Start& start);

 private:
  class Vouched;

  // A member's text, perhaps about the token.
  void look_at(std::string_view text);

  Voucher& voucher_;
  AuthRevision revision_;
  env::Lifetime lifetime_;  // for streams that outlive it
};

}  // namespace gatehouse::identity
