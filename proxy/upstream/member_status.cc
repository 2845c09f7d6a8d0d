#include "proxy/upstream/member_status.h"

#include <string>

#include "common/rpc/typed.h"
#include "etcd/watch_progress.h"
#include "proto/rpc.pb.h"

namespace gatehouse::upstream {

std::optional<MemberStatus> read_member_status(std::string_view response) {
  etcdserverpb::StatusResponse message;
  if (!rpc::parse_message(response, message).ok()) return std::nullopt;
  MemberStatus status;
  status.id = message.header().member_id();
  status.leader = message.leader();
  status.term = message.raftterm();
  status.applied_index = message.raftappliedindex();
  status.revision = message.header().revision();
  status.version = message.version();
  status.reliable_progress = etcd::has_reliable_progress(message.version());
  status.learner = message.islearner();
  status.database = {.member_id = status.id,
                     .file_bytes = message.dbsize(),
                     .bytes_in_use = message.dbsizeinuse(),
                     .quota_bytes = message.dbsizequota()};
  for (std::string line : message.errors()) {
    if (line.starts_with("disk stalled") || line.starts_with("database damaged")) {
      status.disk_stalled = true;
    }
    // Alarms are in protobuf's text format, whose spacing differs between etcd releases.
    std::erase(line, ' ');
    if (line.ends_with("alarm:NOSPACE")) status.alarms.no_space = true;
    if (line.ends_with("alarm:CORRUPT")) status.alarms.corrupt = true;
    if (line == "memberID:" + std::to_string(status.id) + "alarm:CORRUPT") status.corrupt = true;
  }
  status.database.cut_off = status.leader == 0 || status.corrupt;
  return status;
}

}  // namespace gatehouse::upstream
