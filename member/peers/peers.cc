#include "member/peers/peers.h"

#include <utility>

#include "common/base/ascii.h"
#include "common/base/hex.h"
#include "common/codec/json_writer.h"
#include "common/net/local_addresses.h"
#include "common/rpc/typed.h"
#include "member/options/version.h"
#include "member/peers/peer_proof.h"
#include "member/replica/lease_renewal.h"
#include "member/replica/status.h"
#include "proto/lease.pb.h"
#include "proto/rpc.pb.h"

namespace gatehouse::member {

namespace {

using Answer = transport::PeerPortHooks::Answer;

// Longer than the pause between the dials of a refused peer.
constexpr uint64_t kHistoryConflictMs = 5'000;
constexpr uint64_t kPeerHandshakeMs = 10'000;  // as in etcd

transport::Options transport_options(const Options& options, const membership::Cluster& cluster) {
  transport::Options out;
  out.self.id = cluster.local_id();
  out.self.cluster_id = cluster.id();
  out.self.server_version = kEtcdVersion;
  // The flag is for a first start.
  const auto members = cluster.members();
  const membership::Member* self = members->find(cluster.local_id());
  out.self.peer_urls = self != nullptr && !self->peer_urls.empty()
                           ? self->peer_urls
                           : url_texts(options.initial_advertise_peer_urls);
  // The dialer has the shorter limit for the TCP connection.
  out.dial_timeout_ms = peer_dialer_options(options, nullptr).timeout_ms + kPeerHandshakeMs;
  out.io_timeout_ms = static_cast<uint64_t>(
      std::max(options.raft_read_timeout, options.raft_write_timeout).count());
  return out;
}

// As in etcd, the first advertised IP address that other hosts can use. Names do not count.
loop::SocketAddress advertised_address(const Options& options) {
  for (const Url& url : options.initial_advertise_peer_urls) {
    const Result<loop::SocketAddress> address = loop::SocketAddress::ip(url.host, 0);
    if (address.ok() && !url.is_loopback() && !net::is_wildcard(url.address())) return *address;
  }
  return {};
}

net::TcpDialerOptions with_check(net::TcpDialerOptions options, net::ServerCheck check) {
  options.identifies_server = true;
  options.server_check = std::move(check);
  return options;
}

Answer text(int status, std::string body) {
  Answer answer;
  answer.status = status;
  answer.body = std::move(body);
  return answer;
}

Answer not_caught_up() {
  return text(408, "waiting for node to catch up its applied index has timed out\n");
}

Answer protobuf(std::string body) {
  Answer answer;
  answer.content_type = "application/protobuf";
  answer.body = std::move(body);
  return answer;
}

// Go's encoding of a HashKVResponse: numbers, and zeros left out.
Answer hash_answer(const mvcc::HashResult& hash, int64_t newest) {
  Answer answer;
  answer.content_type = "application/json";
  codec::JsonWriter json;
  json.begin_object().key("header").begin_object().field("revision", newest).end_object();
  if (hash.hash != 0) json.field("hash", hash.hash);
  if (hash.compact_revision != 0) json.field("compact_revision", hash.compact_revision);
  if (hash.revision != 0) json.field("hash_revision", hash.revision);
  answer.body = json.end_object().take();
  return answer;
}

}  // namespace

net::TcpDialerOptions peer_dialer_options(const Options& options,
                                           const tls::ReloadingContext* tls) {
  net::TcpDialerOptions out{.proxy_variable = net::ProxyVariable::kByScheme};
  out.timeout_ms = 1000 + static_cast<uint64_t>(options.election_timeout.count());
  out.min_handshake_ms = kPeerHandshakeMs;
  out.reloading_tls = tls;
  out.tls_by_scheme_only = true;
  // Any public authority vouches for hosts of their own; only the domain says whose they are.
  if (options.peer_dialing.ca_file.empty()) out.server_name = options.discovery_srv;
  if (options.gates.set_member_local_addr) out.source = advertised_address(options);
  return out;
}

Peers::Peers(loop::EventLoop& loop, const Options& options, const Deps& deps,
             const tls::ReloadingContext* tls_dialing, metrics::Registry& registry,
             const ClusterMetrics& metrics, log::Logger logger)
    : loop_(loop),
      deps_(deps),
      metrics_(metrics),
      logger_(std::move(logger)),
      connection_log_(logger_, "peer"),
      dialer_(loop, with_check(peer_dialer_options(options, tls_dialing),
                               peer_check(loop, deps.cluster,
                                          transport_options(options, deps.cluster).self))),
      snapshots_(loop, deps.replication, deps.files, deps.backend, deps.snap_directory, metrics),
      heartbeats_(static_cast<uint64_t>(options.heartbeat_interval.count())),
      certificate_names_(CertificateNames::system_dns(loop)),
      autopilot_enabled_(options.autopilot) {
  const transport::Options transport = transport_options(options, deps.cluster);
  transport::Handler& handler = *this;
  transport_ = std::make_unique<transport::Transport>(loop, dialer_, transport, handler, &registry,
                                                      logger_);
  httpio::HttpServerOptions server;
  server.listener.essential = true;
  server.connection = transport::peer_connection_options(transport);
  if (!options.peer_skip_client_san_verification) {
    server.connection.certificate_check = &certificate_names_;
  }
  server_ = std::make_unique<httpio::HttpServer>(
      loop, std::vector<loop::EventLoop*>{&loop},
      [this](env::Executor&) { return transport::make_peer_port(*transport_, *this); }, server,
      &connection_log_);
}

Peers::~Peers() = default;

void Peers::set_replica(replica::Replica* replica) {
  replica_ = replica;
  leader_.reset();
  versions_.reset();
  traffic_.reset();
  hashes_.reset();
  statuses_.reset();
  if (replica == nullptr) return;
  leader_ = std::make_unique<LeaderCalls>(loop_, pool_, deps_.cluster, replica->progress());
  versions_ = std::make_unique<PeerVersions>(loop_, pool_, deps_.cluster,
                                             *membership::parse_release(kEtcdVersion),
                                             [replica] { replica->check_version(); });
  traffic_.emplace(loop_, pool_, deps_.cluster);
  hashes_ = std::make_unique<PeerHashes>(loop_, pool_, deps_.cluster);
  statuses_ = std::make_unique<PeerStatuses>(loop_, pool_, deps_.cluster);
}

Status Peers::listen(const std::vector<Url>& urls, tls::ReloadingContext* tls) {
  for (const Url& url : urls) {
    const Result<net::Address> bound = server_->listen(url.address(), url.tls() ? tls : nullptr);
    if (!bound.ok()) return bound.status();
    LOG_INFO(logger_, "serving peer traffic", {"address", bound->to_string()});
  }
  return Status();
}

void Peers::begin_with(const std::vector<membership::Member>& initial) {
  for (const membership::Member& member : initial) {
    if (member.id == deps_.cluster.local_id() || !known_.insert(member.id).second) continue;
    transport_->add_peer(member.id, member.peer_urls);
    urls_[member.id] = member.peer_urls;
  }
}

void Peers::follow_members() {
  // A call would tell a former peer that this member's new history expects it.
  const bool removing = deps_.forced && (replica_ == nullptr || !replica_->progress().published);
  const auto members = deps_.cluster.members();
  for (const auto& [id, member] : members->by_id) {
    if (member.peer_urls.empty()) continue;
    if (member.id == deps_.cluster.local_id()) {
      // Joiners dial these URLs, and another process may listen at the former ones.
      transport_->update_self(member.peer_urls);
      continue;
    }
    if (removing) continue;
    if (known_.insert(member.id).second) {
      transport_->add_peer(member.id, member.peer_urls);
      LOG_INFO(logger_, "added member", {"added-peer-id", to_hex(member.id)},
               {"added-peer-peer-urls", member.peer_urls});
    } else if (urls_[id] != member.peer_urls) {
      transport_->update_peer(member.id, member.peer_urls);
    }
    urls_[id] = member.peer_urls;
  }
  std::erase_if(known_, [&](uint64_t id) {
    // Those of a first start are not members until the first entries are applied.
    if (members->find(id) != nullptr || !members->removed.contains(id)) return false;
    transport_->remove_peer(id);
    urls_.erase(id);
    LOG_INFO(logger_, "removed member", {"removed-remote-peer-id", to_hex(id)});
    return true;
  });
}

void Peers::stop(UniqueFunction<void()> done) {
  transport_->stop();
  server_->drain(0, std::move(done));
}

void Peers::send(std::vector<raft::Message> messages) {
  for (const raft::Message& message : messages) {
    if (message.type == raft::MessageType::kSnapshot) replica_->hold_log_for(message.to);
    if (message.type != raft::MessageType::kHeartbeat) continue;
    if (const uint64_t late = heartbeats_.on_heartbeat(message.to, loop_.now_ms()); late > 0) {
      metrics_.heartbeat_failures.add();
      LOG_WARN_LIMITED(logger_,
                       "leader failed to send out heartbeat on time; took too long, leader is "
                       "overloaded likely from slow disk",
                       {"to", to_hex(message.to)},
                       {"exceeded-duration", std::chrono::milliseconds(late)});
    }
  }
  transport_->send(std::move(messages));
}

void Peers::on_message(raft::Message message) {
  if (replica_ != nullptr) replica_->pump().step(std::move(message));
}

void Peers::report_unreachable(raft::NodeId id) {
  if (replica_ != nullptr) replica_->pump().report_unreachable(id);
}

void Peers::report_gone(raft::NodeId id) {
  if (replica_ != nullptr) replica_->pump().report_gone(id);
}

void Peers::note_current(raft::NodeId id, bool current) {
  deps_.cluster.note_current(id, current);
  // The peer may have moved. Every server checks whom a stream is meant for, but not every request,
  // so an older connection could stay with the wrong one unnoticed.
  const auto members = deps_.cluster.members();
  const membership::Member* const member = members->find(id);
  if (member == nullptr) return;
  for (const std::string& url : member->peer_urls) pool_.retire(url);
  for (const std::string& url : member->client_urls) pool_.retire(url);
}

void Peers::report_snapshot(raft::NodeId id, bool arrived) {
  if (replica_ != nullptr) replica_->report_snapshot(id, arrived);
}

void Peers::on_removed_self(std::string_view reason) {
  if (replica_ != nullptr) replica_->end_removed(reason);
}

void Peers::open_snapshot(raft::Message message,
                          UniqueFunction<void(Result<transport::OutgoingSnapshot>)> ready) {
  // etcd and earlier releases ignore the context of this message.
  message.context = membership::encode_landmarks(deps_.cluster.history_record()->landmarks);
  snapshots_.open(std::move(message), std::move(ready));
}

Result<std::unique_ptr<transport::SnapshotSink>> Peers::accept_snapshot(
    const raft::Message& message) {
  const auto on_fork = [this] {
    if (replica_ != nullptr && !replica_->progress().is_leader)
      replica_->pump().report_contradiction();
  };
  membership::Landmarks own = deps_.cluster.history_record()->landmarks;
  if (replica_ != nullptr) {
    const raft::Log& log = replica_->pump().core().log();
    if (const uint64_t term = log.term(log.committed()).value_or(0); term != 0)
      own.try_emplace(log.committed(), membership::Landmark{term});
  }
  membership::Landmarks theirs = membership::decode_landmarks(message.context);
  if (const uint64_t index = membership::find_fork(own, theirs); index != 0) {
    on_fork();
    return Status(StatusCode::kFailedPrecondition,
                  "the snapshot would overwrite a different log at index " + std::to_string(index));
  }
  snapshot_landmarks_ = std::move(theirs);
  return snapshots_.accept(message, deps_.store.view()->revision(), on_fork);
}

std::string Peers::members_json() {
  const auto members = deps_.cluster.members();
  codec::JsonWriter json;
  json.begin_array();
  for (const auto& [id, member] : members->by_id) json.raw(schema::member_json(member));
  return json.end_array().take();
}

std::string Peers::version_json() {
  const std::string cluster = deps_.cluster.members()->version;
  codec::JsonWriter json(codec::JsonEscaping::kMinimal);
  json.begin_object().field("etcdserver", kEtcdVersion);
  json.field("etcdcluster", cluster.empty() ? "not_decided" : cluster);
  return json.field("storage", cluster.empty() ? "unknown" : cluster).end_object().take();
}

bool Peers::refuses_history(std::string_view claim) {
  const std::optional<membership::HistoryClaim> theirs = membership::parse_claim(claim);
  if (!theirs) return false;
  const membership::HistoryClaim own = membership::make_claim(
      *deps_.cluster.history_record(), deps_.cluster.local_id(), theirs->sender);
  // etcd may have forced a new cluster on this data. Its former peers would exit if they heard that
  // they were removed.
  const bool doubtful_removal = own.id == 0 && theirs->id != 0 && is_removed(theirs->sender);
  const bool refused = doubtful_removal || membership::in_conflict(own, *theirs);
  if (refused) history_conflict_until_ms_ = loop_.now_ms() + kHistoryConflictMs;
  return refused;
}

void Peers::note_caller(const transport::Caller& caller) {
  const auto claim = membership::parse_claim(caller.history_claim);
  const uint64_t own = deps_.cluster.history().id;
  if (!claim || claim->id == 0 || own == 0) return;
  auto& noted = claim->id == own ? callers_ : rivals_;
  if (noted.size() < transport::kMaxRemotes) noted.insert_or_assign(caller.sender.id, caller);
  if (on_caller_) on_caller_();
}

membership::HistoryReport Peers::history_report() const {
  const std::string all(1, '\0');
  const auto view = deps_.store.view();
  const raftpb::ConfState configuration = deps_.cluster.members()->conf_state();
  membership::HistoryReport report{
      .record = *deps_.cluster.history_record(),
      .member_id = deps_.cluster.local_id(),
      .revision = view->revision(),
      .keys = view->count(all, all, 0),
      .continued_beside = standing_.continued_beside,
      .voters = {configuration.voters().begin(), configuration.voters().end()},
      .led_since_term = standing_.led_since_term};
  if (replica_ == nullptr) return report;
  report.applied_index = replica_->progress().applied;
  report.term = replica_->progress().term;
  report.has_leader = replica_->progress().leader != 0;
  return report;
}

Answer Peers::history() { return protobuf(membership::encode_report(history_report())); }

std::string Peers::status() {
  if (replica_ == nullptr) return {};
  const replica::Progress& progress = replica_->progress();
  etcdserverpb::StatusResponse response;
  response.mutable_header()->set_cluster_id(deps_.cluster.id());
  response.mutable_header()->set_member_id(deps_.cluster.local_id());
  response.mutable_header()->set_revision(deps_.store.view()->revision());
  response.mutable_header()->set_raft_term(progress.term);
  std::string bytes = response.SerializeAsString();
  etcd::append_status_history(bytes, deps_.cluster.history());
  return bytes + replica::status_fields({progress, deps_.backend, deps_.cluster, deps_.alarms,
                                         deps_.quota_bytes, kEtcdVersion, loop_.now_ms()});
}

void Peers::promote(std::string member_id, std::string, Reply reply) {
  const uint64_t id = ascii::parse_integer<uint64_t>(member_id).value_or(0);
  if (id == 0) {
    return reply(text(404, "member " + member_id + " not found in cluster\n"));
  }
  auto shared = std::make_shared<Reply>(std::move(reply));
  replica_->promote(id, [this, shared](const Status& status) {
    if (status.ok()) {
      Answer answer;
      answer.content_type = "application/json";
      answer.body = members_json() + "\n";
      return (*shared)(std::move(answer));
    }
    const int code = status.code() == StatusCode::kNotFound             ? 404
                     : status.code() == StatusCode::kFailedPrecondition ? 412
                                                                        : 500;
    (*shared)(text(code, status.message() + "\n"));
  });
}

void Peers::hash_kv(std::string request_json, Reply reply) {
  etcdserverpb::HashKVRequest message;
  const Result<std::string> request =
      transcoder_.json_to_proto(etcdserverpb::HashKVRequest::default_instance(), request_json);
  if (!request.ok() || !rpc::parse_message(*request, message).ok()) {
    return reply(text(400, "error unmarshalling request\n"));
  }
  // In the background: it reads all there is.
  const auto result = std::make_shared<Result<mvcc::HashResult>>(internal_error("not computed"));
  const auto shared = std::make_shared<Reply>(std::move(reply));
  deps_.background.run(
      loop_,
      [&store = deps_.store, revision = message.revision(), result] {
        *result = store.hash_kv(revision);
      },
      [&store = deps_.store, &backend = deps_.backend, result, shared] {
        if (const Status damage = backend.damage(); !damage.ok()) *result = damage;
        if (!result->ok()) return (*shared)(text(400, result->status().message() + "\n"));
        (*shared)(hash_answer(**result, store.view()->revision()));
      });
}

void Peers::verify(Reply reply) {
  const auto result = std::make_shared<Status>();
  deps_.background.run(
      loop_, [&backend = deps_.backend, result] { *result = backend.verify(); },
      [result, reply = std::make_shared<Reply>(std::move(reply))] {
        (*reply)(text(result->ok() ? 200 : 500, result->message()));
      });
}

void Peers::confirm(Reply reply) {
  deps_.backend.confirm();
  reply({});
}

void Peers::when_caught_up(Reply reply, UniqueFunction<void(Reply)> then) {
  replica_->when_caught_up(
      [reply = std::move(reply), then = std::move(then)](const Status& status) mutable {
        if (status.ok()) return then(std::move(reply));
        reply(not_caught_up());
      });
}

void Peers::renew_lease(std::string request, Reply reply) {
  etcdserverpb::LeaseKeepAliveRequest message;
  if (!rpc::parse_message(request, message).ok()) {
    return reply(text(400, "error unmarshalling request\n"));
  }
  const int64_t id = message.id();
  if (replica::renewable_now(replica_->progress(), deps_.lessor, id)) {
    return renew_lease(id, std::move(reply));
  }
  replica::await_renewable(replica_->own_lane(), deps_.lessor, id,
                           [this, id, reply = std::move(reply)](const Status& status) mutable {
                             if (!status.ok()) return reply(not_caught_up());
                             renew_lease(id, std::move(reply));
                           });
}

void Peers::renew_lease(int64_t id, Reply reply) {
  const auto shared = std::make_shared<Reply>(std::move(reply));
  const auto refuse = [shared](lease::Lessor::Renewal state) {
    (*shared)(state == lease::Lessor::Renewal::kNotFound ? text(404, "lease not found\n")
                                                         : text(400, "not a primary lessor\n"));
  };
  const lease::Lessor::Renewed renewed =
      deps_.lessor.renew(id, [refuse, &loop = loop_](lease::Lessor::Renewal state) {
        loop.post([refuse, state] { refuse(state); });
      });
  if (renewed.state == lease::Lessor::Renewal::kExpired) return;
  if (renewed.state != lease::Lessor::Renewal::kRenewed) return refuse(renewed.state);
  etcdserverpb::LeaseKeepAliveResponse response;
  response.set_id(id);
  response.set_ttl(renewed.ttl);
  const auto finish = [shared, body = response.SerializeAsString()](const Status& status) {
    (*shared)(status.ok() ? protobuf(body) : not_caught_up());
  };
  if (!renewed.clear_checkpoint) return finish(Status());
  replica::clear_checkpoint(replica_->own_lane(), id, finish);
}

void Peers::lease_time_to_live(std::string request, Reply reply) {
  leasepb::LeaseInternalRequest message;
  if (!rpc::parse_message(request, message).ok()) {
    return reply(text(400, "error unmarshalling request\n"));
  }
  const etcdserverpb::LeaseTimeToLiveRequest& asked = message.leasetimetoliverequest();
  when_caught_up(std::move(reply), [this, id = asked.id(), keys = asked.keys()](Reply waiting) {
    lease_time_to_live(id, keys, std::move(waiting));
  });
}

void Peers::lease_time_to_live(int64_t id, bool keys, Reply reply) {
  const auto lease = deps_.lessor.time_to_live(id, keys);
  if (!lease.ok()) return reply(text(404, "lease not found\n"));
  leasepb::LeaseInternalResponse response;
  etcdserverpb::LeaseTimeToLiveResponse* told = response.mutable_leasetimetoliveresponse();
  told->mutable_header();
  told->set_id(id);
  told->set_ttl(lease->remaining);
  told->set_grantedttl(lease->granted);
  for (const std::string& key : lease->keys) told->add_keys(key);
  reply(protobuf(response.SerializeAsString()));
}

void Peers::autopilot(const std::string& request, Reply reply) {
  if (autopilot_) return autopilot_(request, std::move(reply));
  if (autopilot_enabled_) return reply(text(503, "the member is starting or stopping\n"));
  PeerPortHooks::autopilot(request, std::move(reply));
}

void Peers::downgrade_enabled(Reply reply) {
  reply(text(200, deps_.cluster.members()->downgrade.enabled ? "true" : "false"));
}

}  // namespace gatehouse::member
