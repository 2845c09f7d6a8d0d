// A client that presents a certificate and no token is, at the members, the user that the
// certificate names, as if it had connected there:
//
//   client ──certificate, CN=app──> listener ──ticket of app──> upstream ──token of app──> member
//
// This is the first step. Tickets are described in voucher.h, the last step in
// proxy/upstream/signed_call.h.
//
// Thread: the stream's.
#pragma once

#include <functional>
#include <memory>

#include "common/http/exchange.h"
#include "proxy/identity/voucher.h"

namespace gatehouse::identity {

using StartRequest = std::function<std::unique_ptr<http::StreamHandler>(http::ServerStream&)>;

// Calls `start`. If only a certificate identifies the client, the request that it sees has the
// user's ticket in the header "authorization".
std::unique_ptr<http::StreamHandler> start_as_certificate_user(http::ServerStream& stream,
                                                               const Voucher& voucher,
                                                               const StartRequest& start);

}  // namespace gatehouse::identity
