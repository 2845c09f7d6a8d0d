#include "member/history/agreement.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "common/base/check.h"
#include "proto/membership.pb.h"

namespace gatehouse::history {
namespace {

constexpr uint64_t kFirstHistoryPauseMs = 25;
constexpr uint64_t kLongestHistoryPauseMs = 1'000;
constexpr size_t kMaxReplacedIds = 64;
// The tag of the request header. It comes first only in the rare entries about users and members,
// so that writes need not be parsed again.
constexpr std::string_view kHeaderFirst = "\xa2\x06";

// Members that are added later have no name until they start.
std::vector<uint64_t> unstarted_members(const membership::Cluster& cluster) {
  std::vector<uint64_t> ids;
  const auto members = cluster.members();
  for (const auto& [id, member] : members->by_id) {
    if (!member.name.empty() && member.client_urls.empty()) ids.push_back(id);
  }
  return ids;
}

}  // namespace

Agreement::Agreement(env::Executor& executor, const Deps& deps, const raft::Restored& log,
                     log::Logger logger)
    : executor_(executor),
      deps_(deps),
      logger_(std::move(logger)),
      file_(deps.files, env::join_path(deps.options.data_dir, "member")),
      record_(*deps.cluster.history_record()),
      saved_(record_),
      observed_at_start_(log.hard_state.commit),
      sampler_(log.snapshot ? log.snapshot->term : 0),
      pause_ms_(kFirstHistoryPauseMs),
      fan_out_(std::in_place, executor, deps.peers.pool()) {
  witness_ = !record_.history.known() &&
             record_.history.origin != etcd::History::Origin::kAdopted &&
             (log.snapshot ? log.snapshot->index : 0) == record_.start_index;
  record_.landmarks.erase(record_.landmarks.upper_bound(observed_at_start_),
                          record_.landmarks.end());
  // The record is saved in the background, so a crash can leave it behind the database.
  for (const raft::Entry& entry : log.entries) {
    if (entry.index <= observed_at_start_) observe(entry);
  }
  publish_record();
}

etcd::History Agreement::new_history() {
  etcd::History history = record_.history;
  history.id = deps_.host.entropy() | 1;
  history.start_unix_ms = deps_.host.unix_ms();
  return history;
}

std::string Agreement::announcement() {
  return membership::encode_announcement(
      {self(), record_.directory, witness_ ? new_history() : etcd::History()});
}

void Agreement::start(replica::Replica& replica) {
  replica_ = &replica;
  timer_.arm(kLongestHistoryPauseMs);
}

void Agreement::stop() {
  replica_ = nullptr;
  lifetime_.cancel();
  timer_.cancel();
  fan_out_.reset();
}

void Agreement::flush() {
  if (!saving_ && record_ == saved_) return;
  const Status status = file_.write(record_);
  if (!status.ok()) LOG_WARN(logger_, "failed to save the history", {"error", status.message()});
}

// --- The log

void Agreement::on_entry_applied(const raft::Entry& entry) {
  if (entry.index > observed_at_start_) return observe(entry);
  // --force-new-cluster keeps committed entries that were not in the database yet.
  etcd::History& history = record_.history;
  if (entry.index == record_.start_index && history.origin == etcd::History::Origin::kForced &&
      !history.ancestors.empty()) {
    history.ancestors.front().revision = deps_.store.read().revision();
    publish_record();
  }
}

void Agreement::observe(const raft::Entry& entry) {
  const std::string_view bytes = entry.data.view();
  if (sampler_.observe(entry.index, entry.term, bytes, record_.landmarks)) publish_record();
  if (entry.type == raft::EntryType::kConfChange) {
    raftpb::ConfChange change;
    if (!change.ParseFromArray(bytes.data(), static_cast<int>(bytes.size())) ||
        change.type() != raftpb::ConfChangeRemoveNode) {
      return;
    }
    std::vector<uint64_t>& replaced = record_.replaced;
    if (change.context() == membership::kReplacedContext &&
        std::ranges::count(replaced, change.node_id()) == 0) {
      if (replaced.size() >= kMaxReplacedIds) replaced.erase(replaced.begin());
      replaced.push_back(change.node_id());
    }
    record_.directories.erase(change.node_id());
    publish_record();
  } else if (bytes.starts_with(kHeaderFirst)) {
    const std::optional<apply::Request> request = apply::parse_request(bytes);
    if (!request || request->kind != apply::Kind::kClusterMemberAttrSet) return;
    const auto found = membership::find_announcement(request->body);
    found ? observe(*found) : publish_record();
  }
}

void Agreement::observe(const membership::Announcement& announcement) {
  record_.directories[announcement.member_id] = announcement.directory;
  if (announcement.proposal.known() && !record_.history.known()) {
    if (announcement.adopting ? announcement.proposal.id == proposed_id_ : witness_) {
      accept(announcement.proposal);
    }
    witness_ = false;
    basis_ = proposed_id_ = 0;
  }
  publish_record();
}

void Agreement::on_snapshot() {
  witness_ = false;
  basis_ = proposed_id_ = 0;
  sampler_ = membership::LandmarkSampler();
  record_.landmarks = deps_.peers.snapshot_landmarks();
  publish_record();
}

void Agreement::on_published() {
  published_ = true;
  record_.blank = false;
  if (!record_.history.known() && transport::other_members(deps_.cluster).empty())
    accept(new_history());
  publish_record();
  pause_ms_ = kFirstHistoryPauseMs;
  if (!asking_ && replica_ != nullptr) timer_.arm(0);
}

// --- The record

void Agreement::accept(const etcd::History& history) {
  CHECK(history.known() && !record_.history.known());
  record_.history = history;
  LOG_INFO(logger_, "identified the cluster's history",
           {"history", etcd::describe_history(history, deps_.host.unix_ms())});
}

void Agreement::publish_record() {
  record_.unstarted = unstarted_members(deps_.cluster);
  deps_.cluster.set_history_record(record_);
  deps_.peers.on_history_changed();
  save();
}

void Agreement::save() {
  if (replica_ == nullptr || record_ == saved_ || std::exchange(saving_, true)) return;
  const auto record = deps_.cluster.history_record();
  const auto status = std::make_shared<Status>();
  deps_.background.run(
      executor_, [&file = file_, record, status] { *status = file.write(*record); },
      lifetime_.guard([this, record, status] {
        saving_ = false;
        if (status->ok()) {
          saved_ = *record;
          return save();
        }
        LOG_WARN_LIMITED(logger_, "failed to save the history", {"error", status->message()});
      }));
}

// --- The peers

void Agreement::tick() {
  if (record_.unstarted != unstarted_members(deps_.cluster)) publish_record();
  save();
  pause_ms_ = std::min(2 * pause_ms_, kLongestHistoryPauseMs);
  if (!published_ || record_.history.known() || announcing_) return timer_.arm(pause_ms_);
  if (basis_ == 0) basis_ = replica_->progress().applied;
  asking_ = true;
  const auto targets = transport::other_members(deps_.cluster);
  ask_histories(*fan_out_, targets, member::peer_dialer_options(deps_.options, nullptr).timeout_ms,
                [this, targets](const std::vector<PeerHistory>& answers) {
                  asking_ = false;
                  timer_.arm(pause_ms_);
                  if (!record_.history.known()) seek_id(targets, answers);
                });
}

void Agreement::seek_id(const std::vector<transport::FanOut::Target>& asked,
                        const std::vector<PeerHistory>& answers) {
  size_t without_id = 0;
  bool missed_announcement = false;
  for (size_t i = 0; i < answers.size(); ++i) {
    const uint64_t id = asked[i].addressee.member_id;
    const std::optional<membership::HistoryReport>& report = answers[i].report;
    if (answers[i].status.ok() && !report && deps_.peers.active_since(id)) ++without_id;
    if (!report || report->member_id != id || answers[i].cluster_id != deps_.cluster.id() ||
        membership::in_conflict({record_, self()}, *report)) {
      continue;
    }
    const membership::HistoryRecord& theirs = report->record;
    if (theirs.history.known() && theirs.directory_of(self()) == record_.directory) {
      accept(theirs.history);
      record_.directories.insert(theirs.directories.begin(), theirs.directories.end());
      if (record_.token == 0) record_.token = theirs.token;
      if (record_.restored_revision == 0) record_.restored_revision = theirs.restored_revision;
      if (record_.restored_checksum == 0) record_.restored_checksum = theirs.restored_checksum;
      return publish_record();
    }
    if (basis_ == 0 || report->applied_index < basis_) continue;
    if (theirs.history.known()) {
      missed_announcement = true;
    } else {
      ++without_id;
    }
  }
  if (missed_announcement) {
    announce({});
  } else if (basis_ != 0 && without_id == answers.size()) {
    announce(new_history());
  }
}

void Agreement::announce(const etcd::History& proposal) {
  const auto members = deps_.cluster.members();
  const membership::Member* own = members->find(self());
  if (own == nullptr) return;
  membershippb::ClusterMemberAttrSetRequest message;
  message.set_member_id(self());
  message.mutable_member_attributes()->set_name(own->name);
  message.mutable_member_attributes()->mutable_client_urls()->Assign(own->client_urls.begin(),
                                                                     own->client_urls.end());
  const std::string body =
      message.SerializeAsString() +
      membership::encode_announcement({self(), record_.directory, proposal, /*adopting=*/true});
  apply::Request request;
  request.kind = apply::Kind::kClusterMemberAttrSet;
  request.body = body;
  proposed_id_ = proposal.id;
  announcing_ = true;
  replica_->own_lane().propose(request, lifetime_.guard([this](const apply::Outcome&) {
    announcing_ = false;
    basis_ = proposed_id_ = 0;
  }));
}

}  // namespace gatehouse::history
