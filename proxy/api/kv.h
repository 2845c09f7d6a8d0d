// KV.Range and KV.RangeStream from the mirrors, where mirror/decision.h allows it.
//
//   serializable                     at once, with the mirror's revision in the header, unless that
//                                    lacks a write or an event that a client has seen
//   linearizable                     after a proof (read_proof.h), if that is worth it
//   with an older revision           from the window if it is serializable, else by a member
//   "x-gatehouse-max-staleness: 1s"  as serializable while the mirror is surely no older than that,
//                                    else as linearizable; a Go duration
//
// A serializable read with a token is authorized first (authorizer.h).
//
// A member answers: ranges of no mirror, mirrors that do not serve, those who may not read,
// requests that are wrong or have fields not known here. Concurrent gets share a call there
// (member_read.h). Ranges without a mirror get one if they are read repeatedly
// (mirror/demand.h). Answers from mirrors carry "x-gatehouse-source:
// mirror" and "x-gatehouse-age: 12ms" - how long ago the mirror was surely up to date - where the
// client gave a bound, the mirror has not been confirmed for some seconds, or is from disk.
//
// A stream is of one revision, and costs what it has not read yet.
// Clients have it also before members of 3.4 to 3.6, which do not; what these must answer comes as
// one message.
#pragma once

#include "common/rpc/server.h"
#include "proxy/api/authorizer.h"
#include "proxy/api/get_sizes.h"
#include "proxy/api/misses.h"
#include "proxy/api/passthrough.h"
#include "proxy/mirror/reader.h"
#include "proxy/upstream/questions.h"

namespace gatehouse::proxy::api {

// All of it outlives the calls.
struct ReadSources {
  mirror::Reader& reader;
  Misses& misses;
  Authorizer& authorizer;
  upstream::Questions& questions;
  GetSizes& sizes;
};

rpc::Server::HandlerFactory range_factory(const ReadSources& sources);
// `rpc` is RangeStream's, for what is passed on. It and `upstream` outlive the calls.
rpc::Server::HandlerFactory range_stream_factory(const Rpc& rpc, upstream::Upstream& upstream,
                                                 const ReadSources& sources, UpstreamLimits limits);

}  // namespace gatehouse::proxy::api
