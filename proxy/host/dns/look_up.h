// From a question to the records that answer it, using the index (directory.h: its keys).
//
//   question    answer
//   A AAAA      the addresses. Host names in our zones are followed; where there is only one of
//               another zone the answer is a CNAME, which responder.h completes
//   SRV         a record for each service, weighted in percent of its priority; the target of an
//               address is the name of its key. The targets' addresses come additionally
//   TXT CNAME   the text; what an A is answered with, where that is a CNAME
//   MX PTR      of services with "mail"; of host names, or of the services at that address
//   NS SOA      of a zone: its services below ns.dns.<zone>; made up, as in each negative answer
//
// _<service>._tcp.<name> and _udp (RFC 2782) are the instances of <service>.<name>, without deeper
// names and with the weights as declared, unless there are keys for that very name.
//
// <tag>._tag.<name> are the instances of <name> that have the tag; it may have a leading "_".
//
// _near.<name> is <name> with the nearest addresses first; for SRV, first within their priority.
//
// Unlike those of SkyDNS answers keep to the rules that resolvers go by: a CNAME is alone (RFC
// 1034, 3.6.2); no record comes twice, and all have one TTL, the least (RFC 2181, 5).
//
// Pure; any thread.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "common/log/log.h"
#include "proxy/host/dns/index.h"
#include "proxy/host/dns/message.h"

namespace gatehouse::dns {

// How long clients may remember that there is nothing. Short: who registers is known here at once,
// and who asked a moment too early should not wait for long.
inline constexpr uint32_t kNegativeTtlS = 5;

// An answer with a TTL up to this may outlive a lease by that time, as it may outlive a deletion.
inline constexpr uint32_t kShortTtlS = 5;
// An answer that depends on more leases gets a short TTL, because each costs the members a call.
inline constexpr size_t kMaxLeasesPerAnswer = 4;

struct Answer {
  Response response;
  // The caller must cap the TTL at the remaining time of these. Empty if the TTL is short.
  std::vector<int64_t> leases;
  // It depends only on the question, the index and the revision.
  bool reusable = false;
  std::vector<std::string> paths;  // see Directory::take_paths()
};

// `query` has a question and no fault. One outside of the zones is refused.
// `seed` chooses the subset of a name that has too many services.
Answer look_up(const Query& query, const Index& index, int64_t revision, const log::Logger& logger,
               uint32_t seed);

}  // namespace gatehouse::dns
