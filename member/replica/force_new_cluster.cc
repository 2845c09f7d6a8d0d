#include "member/replica/force_new_cluster.h"

#include <map>
#include <utility>

#include "common/base/hex.h"
#include "member/apply/supported.h"
#include "member/membership/conf_change.h"
#include "member/schema/member_json.h"

namespace gatehouse::replica {

namespace {

using Kind = membership::ParsedChange::Kind;

bool would_stop_member(const raft::Entry& entry, uint64_t self) {
  const std::string_view bytes = entry.data.view();
  if (entry.type == raft::EntryType::kNormal) {
    if (bytes.empty()) return false;
    const auto request = apply::parse_request(bytes);
    return !request || !apply::check_supported(*request).ok();
  }
  raftpb::ConfChange change;
  return entry.type != raft::EntryType::kConfChange ||
         !change.ParseFromArray(bytes.data(), static_cast<int>(bytes.size())) ||
         (change.type() == raftpb::ConfChangeRemoveNode && change.node_id() == self);
}

}  // namespace

std::map<uint64_t, membership::Member> members_after_log(const raft::Restored& restored,
                                                         const membership::Members& members) {
  std::map<uint64_t, membership::Member> by_id(members.by_id.begin(), members.by_id.end());
  for (const raft::Entry& entry : restored.entries) {
    if (entry.index <= restored.applied || entry.type != raft::EntryType::kConfChange) continue;
    raftpb::ConfChange change;
    const std::string_view bytes = entry.data.view();
    if (!change.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()))) continue;
    const auto parsed = membership::parse_change(change);
    if (!parsed.ok()) continue;
    if (parsed->kind == Kind::kAdd) by_id.emplace(change.node_id(), parsed->member);
    if (parsed->kind == Kind::kRemove) by_id.erase(change.node_id());
    if (parsed->kind == Kind::kPromote) by_id[change.node_id()].is_learner = false;
  }
  return by_id;
}

Status force_new_cluster(Storage& storage, const membership::Members& members,
                         const log::Logger& logger) {
  raft::Restored& restored = storage.restored;
  const uint64_t self = storage.identity.node_id;
  uint64_t commit = restored.hard_state.commit;
  for (const raft::Entry& entry : restored.entries) {
    if (entry.index <= commit) continue;
    if (would_stop_member(entry, self)) break;
    commit = entry.index;
  }
  if (commit > restored.hard_state.commit) {
    LOG_INFO(logger, "keeping WAL entries that may have been acknowledged",
             {"commit-index-from-wal", restored.hard_state.commit},
             {"number-of-kept-entries", commit - restored.hard_state.commit});
  }
  size_t given_up = 0;
  for (; !restored.entries.empty() && restored.entries.back().index > commit; ++given_up) {
    restored.entries.pop_back();
  }
  if (given_up > 0) {
    LOG_INFO(logger, "discarding uncommitted WAL entries",
             {"commit-index-from-wal", restored.hard_state.commit},
             {"number-of-discarded-entries", given_up});
  }
  const auto former = members_after_log(restored, members);
  if (!former.contains(self)) {
    return Status(StatusCode::kFailedPrecondition,
                  "--force-new-cluster: this member, " + to_hex(self) +
                      ", is not a member of the cluster in its data directory");
  }
  std::vector<raft::Entry> entries;
  const auto append = [&](const raftpb::ConfChange& change) {
    raft::Entry entry;
    entry.term = restored.hard_state.term;
    entry.index = commit + entries.size() + 1;
    entry.type = raft::EntryType::kConfChange;
    entry.data = raft::Payload(change.SerializeAsString());
    entries.push_back(std::move(entry));
  };
  if (former.at(self).is_learner) append(membership::promote_change(0, self));
  for (const auto& [id, member] : former) {
    if (id != self) append(membership::remove_change(0, id));
  }
  restored.hard_state.commit = commit + entries.size();
  LOG_INFO(logger, "forcing a new single-member cluster", {"local-member-id", to_hex(self)},
           {"removed-members", former.size() - 1});
  GATEHOUSE_RETURN_IF_ERROR(storage.log->append(&restored.hard_state, entries, /*must_sync=*/true));
  restored.entries.insert(restored.entries.end(), entries.begin(), entries.end());
  return Status();
}

}  // namespace gatehouse::replica
