// /ui/members for a proxy's page: what each member says of itself.
//
// A member of ours is asked for all of them, as whoever reads the page; where the members are
// etcd's, which have no such path, each endpoint is asked for its own status.
#pragma once

#include <memory>

#include "common/http/exchange.h"
#include "etcd/access/password_target.h"
#include "proxy/admin/admin.h"

namespace gatehouse::admin {

// For a GET. `parts` and `members` outlive it.
std::unique_ptr<http::StreamHandler> start_member_statuses(http::ServerStream& stream,
                                                           const Context& parts,
                                                           etcd::PasswordTarget& members);

}  // namespace gatehouse::admin
