#include "member/peers/hashes.h"

#include <utility>

#include "common/loop/event_loop.h"
#include "common/net/tcp_dialer.h"
#include "common/rpc/typed.h"
#include "member/peers/peers.h"
#include "proto/rpc.pb.h"

namespace gatehouse::member {

namespace {

// A large state takes a while to hash.
constexpr uint64_t kAnswerMs = 30'000;

constexpr int kOk = 200;
constexpr int kBadRequest = 400;

std::string_view first_line(std::string_view text) { return text.substr(0, text.find('\n')); }

Result<PeerHash> hash_in(const transcode::Transcoder& transcoder,
                         const Result<transport::Fetched>& answer, int64_t revision) {
  if (!answer.ok()) return answer.status();
  if (answer->status == kOk) return parse_hash_answer(transcoder, answer->body, revision);
  return Status(StatusCode::kOutOfRange, std::string(first_line(answer->body)));
}

}  // namespace

bool hash_is_stable(const mvcc::View& view, int64_t revision) {
  constexpr std::string_view kEveryKey("\0", 1);
  if (!view.check_revision(revision).ok()) return false;
  return view.compacted() <= 0 || view.count(kEveryKey, kEveryKey, revision) > 0;
}

Result<PeerHash> parse_hash_answer(const transcode::Transcoder& transcoder, std::string_view json,
                                   int64_t asked) {
  const Result<std::string> bytes =
      transcoder.json_to_proto(etcdserverpb::HashKVResponse::default_instance(), std::string(json));
  if (!bytes.ok()) return bytes.status();
  etcdserverpb::HashKVResponse message;
  GATEHOUSE_RETURN_IF_ERROR(rpc::parse_message(*bytes, message));
  PeerHash out;
  out.hash.hash = message.hash();
  out.hash.compact_revision = message.compact_revision();
  out.hash.revision = message.hash_revision() != 0 ? message.hash_revision() : asked;
  out.newest = message.header().revision();
  return out;
}

PeerHashes::PeerHashes(env::Executor& executor, transport::ConnectionPool& pool,
                       membership::Cluster& cluster)
    : cluster_(cluster),
      transcoder_(transport::FetchOptions().max_body_bytes),
      fan_out_(executor, pool),
      statuses_(executor, pool, cluster) {}

void PeerHashes::ask(int64_t revision, Done done) {
  statuses_.ask([this, revision, done = std::move(done)](const std::vector<PeerStatus>& statuses) {
    std::map<uint64_t, uint64_t> applied;
    for (const PeerStatus& each : statuses) {
      etcdserverpb::StatusResponse status;
      if (each.response.ok() && rpc::parse_message(*each.response, status).ok()) {
        applied[each.member] = status.raftappliedindex();
      }
    }
    ask_hashes(revision, std::move(applied), done);
  });
}

void PeerHashes::verify(const std::set<uint64_t>& members, std::function<void()> done) {
  post(transport::kVerifyPath, members, std::move(done));
}

void PeerHashes::confirm(const std::set<uint64_t>& members) {
  post(transport::kConfirmPath, members, [] {});
}

void PeerHashes::post(std::string_view path, const std::set<uint64_t>& members,
                      std::function<void()> done) {
  std::vector<transport::FanOut::Target> targets = transport::other_members(cluster_);
  std::erase_if(targets,
                [&](const auto& each) { return !members.contains(each.addressee.member_id); });
  fan_out_.ask(std::move(targets), {.path = std::string(path), .method = "POST"},
               {.timeout_ms = kAnswerMs},
               [done = std::move(done)](const std::vector<transport::FanOut::Answer>&) { done(); });
}

void PeerHashes::ask_hashes(int64_t revision, std::map<uint64_t, uint64_t> applied, Done done) {
  transport::Question question;
  question.path = "/members/hashkv";
  question.content_type = "application/json";
  question.body = "{\"revision\":" + std::to_string(revision) + "}";
  question.answers = {kBadRequest};
  fan_out_.ask(transport::other_members(cluster_), std::move(question), {.timeout_ms = kAnswerMs},
               [this, revision, applied = std::move(applied),
                done = std::move(done)](const std::vector<transport::FanOut::Answer>& answers) {
                 std::vector<PeerHash> hashes;
                 for (const auto& answer : answers) {
                   const Result<PeerHash> hash = hash_in(transcoder_, answer.fetched, revision);
                   PeerHash& peer = hashes.emplace_back(hash.ok() ? *hash : PeerHash());
                   peer.member = answer.target.addressee.member_id;
                   peer.status = hash.status();
                   if (applied.contains(peer.member)) peer.applied = applied.at(peer.member);
                 }
                 done(std::move(hashes));
               });
}

std::vector<PeerHash> ask_peer_hashes(const Options& options, const tls::ReloadingContext* dialing,
                                      membership::Cluster& cluster, int64_t revision) {
  loop::EventLoop loop;
  net::TcpDialer dialer(loop, peer_dialer_options(options, dialing));
  std::vector<PeerHash> answers;
  transport::ConnectionPool pool(loop, dialer);
  PeerHashes hashes(loop, pool, cluster);
  hashes.ask(revision, [&](std::vector<PeerHash> all) {
    answers = std::move(all);
    loop.stop();
  });
  loop.run();
  return answers;
}

}  // namespace gatehouse::member
