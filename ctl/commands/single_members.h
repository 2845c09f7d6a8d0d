// Checks that a command which addresses single members reaches the ones that its user means.
#pragma once

#include <string>

#include "ctl/cli/exit.h"
#include "proto/rpc.pb.h"

namespace gatehouse::ctl {

class Invocation;

// Fails if members share a client URL, or if another member answers at one. Warns of a member that
// has no URL. A URL that does not answer is left for the command to report. After connect().
Exit check_client_urls(Invocation& in, const etcdserverpb::MemberListResponse& members);

// Warns if `endpoint` is a gatehouse-proxy, where any member may answer. Call it only for an
// endpoint that has answered, because it waits for one that is silent. After connect().
void warn_if_proxy(Invocation& in, const std::string& endpoint);

// The same for a command that has --cluster, but it fails if the proxy is one of several endpoints:
// they would seem to cover as many members, although one may answer for all.
Exit check_distinct_member(Invocation& in, const std::string& endpoint);

}  // namespace gatehouse::ctl
