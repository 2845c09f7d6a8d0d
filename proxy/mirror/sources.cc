#include "proxy/mirror/sources.h"

#include <algorithm>

#include "common/rpc/typed.h"
#include "etcd/history.h"
#include "proto/rpc.pb.h"

namespace gatehouse::mirror {

std::string Sources::request() {
  etcdserverpb::MemberListRequest list;
  list.set_linearizable(true);
  return list.SerializeAsString().append(etcd::kStatusRequestWithHistory);
}

bool Sources::confirm(std::string_view response) {
  etcdserverpb::MemberListResponse list;
  if (!rpc::parse_message(response, list).ok()) return true;
  const uint64_t id = etcd::history_of_status(response).value_or(etcd::History()).id;
  if (etcd::histories_differ(history_id_, id)) return false;
  if (id != 0) history_id_ = id;
  std::set<uint64_t> listed;
  for (const etcdserverpb::Member& member : list.members()) listed.insert(member.id());
  // Another proxy may list itself instead of the members. That of etcd has no ID.
  const uint64_t responder = list.header().member_id();
  return responder == 0 || !listed.contains(responder) || std::ranges::includes(listed, members_);
}

}  // namespace gatehouse::mirror
