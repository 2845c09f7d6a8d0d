#include "proxy/api/read.h"

#include "common/codec/proto_fields.h"
#include "etcd/access/credentials.h"
#include "etcd/fields.h"
#include "etcd/gateway/peer.h"

namespace gatehouse::proxy::api {
namespace {

mirror::Demand::Use use_of_a_mirror(const Read& read, bool truncated) {
  using enum mirror::Demand::Use;
  const etcd::RangeQuery& query = read.query;
  if (query.revision != 0) return kNone;
  const bool point = query.range().point();
  const bool without_values = query.keys_only || query.count_only;
  const bool partial = (query.limit > 0 && !point) || without_values || query.filtered();
  if (query.serializable || rpc::find(read.call.metadata(), kMaxStalenessKey)) {
    return partial ? kPartialRead : kRead;
  }
  // A mirror would not serve a linearizable read of one page.
  if (without_values || (truncated && !point)) return kNone;
  return partial || point ? kLinearizableRead : kLinearizableList;
}

}  // namespace

Read::Read(rpc::ServerCall& the_call, const ReadSources& sources)
    : ReadSources(sources), call(the_call), counted(!rpc::find(call.metadata(), etcd::kFromPage)) {}

std::string Read::request_for(const mirror::Decision& decision) const {
  std::string onward = request;
  if (decision.linearize) {
    // Of a field that occurs twice, the last value counts.
    codec::append_tag(onward, etcd::fields::RangeRequest::kSerializable, codec::WireType::kVarint);
    codec::append_varint(onward, 0);
  }
  return onward;
}

void Read::raise_floor(int64_t revision) const {
  reader.raise_floor(gateway::session_of(call.peer()), revision);
}

void Read::count_served(size_t bytes) const {
  if (counted) reader.metrics().served_bytes.add(bytes);
}

void Read::note_demand(size_t bytes, bool truncated) const {
  if (!counted || !supported) return;
  reader.mirrors().note_forwarded(use_of_a_mirror(*this, truncated), query.range(), bytes,
                                  find_mirror(), call.metadata(), now_ms());
}

}  // namespace gatehouse::proxy::api
