#include "member/cluster_status.h"

#include <utility>

#include "common/base/hex.h"
#include "member/schema/member_json.h"
#include "proto/rpc.pb.h"

namespace gatehouse::member {

struct ClusterStatus::Question {
  std::unique_ptr<rpc::ClientCall> call;
  admin::State::StatusesDone done;
  std::vector<admin::MemberStatus> members;
};

ClusterStatus::ClusterStatus(env::Executor& executor, etcd::PasswordTarget& own,
                             const transcode::Transcoder& transcoder, AskPeers ask_peers)
    : executor_(executor), own_(own), transcoder_(transcoder), ask_peers_(std::move(ask_peers)) {}

ClusterStatus::~ClusterStatus() = default;

void ClusterStatus::ask(const std::string& token, admin::State::StatusesDone done) {
  questions_.push_back(std::make_unique<Question>());
  const auto question = std::prev(questions_.end());
  (*question)->done = std::move(done);
  rpc::CallOptions options;
  if (!token.empty()) options.metadata.emplace_back("authorization", token);
  (*question)->call = rpc::call_unary(
      own_, "/etcdserverpb.Maintenance/Status", options, etcd::kStatusRequestWithHistory,
      [this, question](const rpc::CallResult& result, std::string_view response) {
        on_own(question, result, response);
      });
}

void ClusterStatus::on_own(Questions::iterator question, const rpc::CallResult& result,
                           std::string_view response) {
  if (!result.status.ok()) {
    const std::unique_ptr<Question> ended = std::move(*question);
    questions_.erase(question);
    return ended->done(result.status);
  }
  (*question)->members.push_back({"", json(response), etcd::history_of_status(response)});
  ask_peers_(lifetime_.guard_on(executor_, [this, question](const std::vector<PeerStatus>& peers) {
    on_peers(question, peers);
  }));
}

void ClusterStatus::on_peers(Questions::iterator question, const std::vector<PeerStatus>& peers) {
  const std::unique_ptr<Question> ended = std::move(*question);
  questions_.erase(question);
  for (const PeerStatus& peer : peers) {
    ended->members.push_back(
        {to_hex(peer.member), peer.response.ok() ? json(*peer.response) : peer.response.status()});
    if (peer.response.ok()) ended->members.back().history = etcd::history_of_status(*peer.response);
  }
  ended->done(std::move(ended->members));
}

Result<std::string> ClusterStatus::json(std::string_view response) const {
  std::string out;
  GATEHOUSE_RETURN_IF_ERROR(
      transcoder_.proto_to_json(etcdserverpb::StatusResponse::default_instance(), response, out));
  return out;
}

}  // namespace gatehouse::member
