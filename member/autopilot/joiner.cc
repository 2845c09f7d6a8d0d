#include "member/autopilot/joiner.h"

#include <algorithm>
#include <utility>

#include "common/base/hex.h"
#include "member/autopilot/join_identity.h"
#include "member/autopilot/policy.h"
#include "member/membership/history_file.h"
#include "member/membership/ids.h"
#include "member/membership/initial_cluster.h"
#include "member/mvcc/file_rows.h"
#include "member/peers/peers.h"
#include "member/snap/snap.h"
#include "member/transport/answers.h"

namespace gatehouse::autopilot {

namespace {

constexpr uint64_t kJoinPollMs = 200;
// etcd and Gatehouse dial a closed port every 100 ms, however long it has been closed.
constexpr uint64_t kMinListeningMs = 200;
constexpr uint64_t kMaxHandshakeMs = 10'000;  // after which a peer gives up
constexpr uint64_t kFirstLogMs = 3'000;
constexpr uint64_t kLogIntervalMs = 10'000;
// Bounds the connections of one poll, whatever peers claim.
constexpr size_t kMaxPeerUrls = 64;
constexpr size_t kMaxRequestBytes = size_t{64} << 10;

// A peer whose connection attempt went unanswered dials again after this time.
uint64_t dial_timeout_ms(const member::Options& options) {
  return member::peer_dialer_options(options, nullptr).timeout_ms;
}

// Somebody has connected but has sent no request yet, as during a TLS handshake.
bool has_unheard_caller(const httpio::Traffic& traffic) {
  return traffic.connections_opened > std::max(traffic.connections_closed, traffic.requests);
}

}  // namespace

Result<bool> needs_joiner(env::FileSystem& files, const member::Options& options,
                          const Setback& setback) {
  const DataDirectory directory(files, options.data_dir, options.wal_dir);
  if (options.force_new_cluster) GATEHOUSE_RETURN_IF_ERROR(directory.remove_record());
  if (!options.autopilot || options.force_new_cluster) return false;
  const auto record = directory.read_record();
  GATEHOUSE_RETURN_IF_ERROR(record.status());
  if (record->has_value() || !setback.status.ok()) return true;
  return is_first_start(files, options);
}

Result<bool> is_first_start(env::FileSystem& files, const member::Options& options) {
  const Result<bool> log = DataDirectory(files, options.data_dir, options.wal_dir).has_log();
  GATEHOUSE_RETURN_IF_ERROR(log.status());
  // An interrupted restore is reported when the directory is opened.
  const Result<bool> restore =
      files.exists(env::join_path(options.data_dir, snap::kUnfinishedRestore));
  GATEHOUSE_RETURN_IF_ERROR(restore.status());
  return !*log && !*restore;
}

class Joiner::Port final : public http::RequestHandler {
 public:
  explicit Port(Joiner& joiner) : joiner_(joiner) {}

  std::unique_ptr<http::StreamHandler> on_request(http::ServerStream& stream) override {
    if (stream.request().path == transport::kAutopilotPath) {
      return transport::with_body(
          stream, kMaxRequestBytes, 413, "",
          [this](const std::string&, transport::PeerPortHooks::Reply reply) {
            reply({.content_type = "application/protobuf",
                   .body = joiner_.response().SerializeAsString()});
          });
    }
    joiner_.note_caller(stream.request().headers);
    transport::refuse(stream, 503, "this member is waiting to join the cluster", "");
    return transport::nothing_more();
  }

 private:
  Joiner& joiner_;
};

Joiner::Joiner(loop::EventLoop& loop, Deps deps, Setback setback, log::Logger logger, Done done)
    : loop_(loop),
      deps_(std::move(deps)),
      setback_(std::move(setback)),
      logger_(std::move(logger)),
      done_(std::move(done)),
      directory_(deps_.disk.files, deps_.options.data_dir, deps_.options.wal_dir),
      dialer_(loop, member::peer_dialer_options(deps_.options, deps_.dialing)),
      poll_(std::in_place, loop, pool_, dial_timeout_ms(deps_.options)),
      certificate_names_(member::CertificateNames::system_dns(loop)),
      connection_log_(logger_, "peer") {
  inspected_data_ = data_identity();
  Status status;
  if (deps_.sole_founder != nullptr) {
    prepare_sole_founding();
  } else {
    status = inspect_directory();
    if (status.ok()) status = read_flags();
    learn(setback_.peer_urls, /*required=*/false);
  }
  if (status.ok()) status = listen();
  status.ok() ? timer_.arm(0) : finish(status);
}

// Nothing if there is no database, and 0 if it has no seal.
std::optional<uint64_t> Joiner::data_identity() const {
  const Result<bool> database = directory_.has_database();
  if (!database.ok() || !*database) return std::nullopt;
  const Result<uint64_t> seal =
      membership::HistoryFile(deps_.disk.files, env::join_path(deps_.options.data_dir, "member"))
          .read_seal();
  return seal.ok() ? *seal : 0;
}

Status Joiner::inspect_directory() {
  state_.own_urls = member::url_texts(deps_.options.initial_advertise_peer_urls);
  std::ranges::sort(state_.own_urls);
  const auto record = directory_.read_record();
  GATEHOUSE_RETURN_IF_ERROR(record.status());
  const Result<bool> database = directory_.has_database();
  GATEHOUSE_RETURN_IF_ERROR(database.status());
  if (record->has_value()) {
    candidate_ = **record;
    state_.replaces = candidate_.replaces();
  } else if (setback_.status.code() == StatusCode::kAborted) {
    state_.removed = setback_.member_id;
    state_.intact = true;
    candidate_.set_reason("its data belongs to the removed member " + to_hex(state_.removed));
  } else if (!setback_.status.ok()) {
    state_.damaged = true;
    state_.intact = setback_.outdated;
    // That error's advice is for a member without the autopilot.
    candidate_.set_reason(setback_.outdated
                              ? "it has lost data: entries that it acknowledged are missing"
                              : setback_.status.message());
  } else {
    state_.damaged = *database;
    candidate_.set_reason(*database ? "its write-ahead log is missing"
                                    : "its data directory is empty");
  }
  state_.data.member_id = setback_.member_id;
  const auto history =
      membership::HistoryFile(deps_.disk.files, env::join_path(deps_.options.data_dir, "member"))
          .read();
  if (history.ok() && history->has_value() && !response().blank()) state_.data.record = **history;
  candidate_.set_name(deps_.options.name);
  candidate_.mutable_peer_urls()->Assign(state_.own_urls.begin(), state_.own_urls.end());
  LOG_INFO(logger_, "autopilot is looking for the cluster", {"reason", candidate_.reason()},
           {"data-dir", deps_.options.data_dir});
  return Status();
}

Status Joiner::read_flags() {
  const member::Options& options = deps_.options;
  state_.name = options.name;
  state_.token = options.initial_cluster_token;
  state_.may_join = !options.join.empty();
  learn(member::url_texts(options.join), /*required=*/false);
  const bool blank = response().blank();
  // A discovery service registers its callers, and is usually gone once the cluster runs.
  if (!blank && !options.discovery.endpoints.empty()) return Status();
  const Result<membership::InitialCluster> initial = member::find_initial_cluster(options, logger_);
  if (!initial.ok()) return blank ? initial.status() : Status();

  const auto own = initial->find(options.name);
  state_.founder = blank && options.new_cluster && (own != initial->end() || !state_.may_join);
  if (state_.founder) {
    const auto check = [&](const membership::Resolve& resolve) {
      return membership::check_new_cluster(*initial, options.name, state_.own_urls, resolve);
    };
    GATEHOUSE_RETURN_IF_ERROR(member::compare_when_resolved(check, logger_));
  }
  founders_ = membership::initial_members(*initial, options.initial_cluster_token);
  state_.initial_cluster_id = member::founded_cluster_id(founders_);
  // The cluster may know this member by another spelling of its address.
  if (own != initial->end()) {
    state_.own_urls.insert(state_.own_urls.end(), own->second.begin(), own->second.end());
  }
  for (const auto& [name, urls] : *initial) learn(urls, /*required=*/true);
  return Status();
}

void Joiner::prepare_sole_founding() {
  const membership::Member& self = founders_.emplace_back(*deps_.sole_founder);
  state_.founder = true;
  state_.only_founds = true;
  state_.name = self.name;
  state_.token = deps_.options.initial_cluster_token;
  state_.own_urls = self.peer_urls;
  state_.initial_cluster_id = membership::cluster_id({self.id});
}

Status Joiner::listen() {
  httpio::HttpServerOptions server;
  server.connection = transport::peer_connection_options({});
  if (!deps_.options.peer_skip_client_san_verification) {
    server.connection.certificate_check = &certificate_names_;
  }
  server_.emplace(
      loop_, std::vector{&loop_}, [this](env::Executor&) { return std::make_unique<Port>(*this); },
      server, &connection_log_);
  for (const member::Url& url : deps_.options.listen_peer_urls) {
    GATEHOUSE_RETURN_IF_ERROR(
        server_->listen(url.address(), url.tls() ? deps_.listening : nullptr).status());
  }
  return Status();
}

uint64_t Joiner::listening_ms() const {
  const auto is_local = [](const member::Url& url) { return url.is_unix() || url.is_loopback(); };
  if (!state_.only_founds ||
      !std::ranges::all_of(deps_.options.initial_advertise_peer_urls, is_local)) {
    return dial_timeout_ms(deps_.options) + kJoinPollMs;
  }
  // A local address refuses connections even while its member is down, so no peer is waiting for a
  // timeout. Test suites start members here, and etcd's first election takes twice this on average.
  return std::max(kMinListeningMs,
                  static_cast<uint64_t>(deps_.options.election_timeout.count()) / 4);
}

void Joiner::note_caller(const http::Headers& request) {
  const auto sender = transport::sender_of(request);
  const uint64_t cluster = parse_hex(request.get("x-etcd-cluster-id").value_or("")).value_or(0);
  if (sender && cluster != 0) learn(sender->urls, /*required=*/true, cluster);
}

void Joiner::learn(const std::vector<std::string>& urls, bool required, uint64_t from_cluster) {
  for (const std::string& url : urls) {
    if (urls_.size() < kMaxPeerUrls && std::ranges::count(state_.own_urls, url) == 0) {
      const PeerView first{.url = url, .required = required, .learned_from = from_cluster};
      urls_.try_emplace(url, first).first->second.required |= required;
    }
  }
}

autopilotpb::Response Joiner::response() const {
  autopilotpb::Response out;
  out.set_blank(!data_arrived_ && !state_.damaged && state_.removed == 0 && state_.replaces == 0);
  if (!applying_) return out;
  const DiskSpace space = deps_.disk.measure(deps_.options.data_dir);
  const uint64_t log_bytes = deps_.options.wal_dir.empty() ? 2 * wal::Options().segment_bytes : 0;
  const uint64_t overhead = space.reserve_bytes() + log_bytes;
  *out.mutable_candidate() = candidate_;
  out.mutable_candidate()->set_usable_bytes(std::max(space.assumed_free_bytes(), overhead) -
                                            overhead);
  return out;
}

void Joiner::poll() {
  if (!began_ms_) {
    began_ms_ = loop_.now_ms();
    if (!state_.only_founds) next_log_ms_ = *began_ms_ + kFirstLogMs;
  }
  const uint64_t extension_ms =
      server_ && has_unheard_caller(server_->traffic()) ? kMaxHandshakeMs : 0;
  state_.listened = state_.listened || loop_.now_ms() >= *began_ms_ + listening_ms() + extension_ms;
  autopilotpb::Request request;
  request.set_list_members(true);
  if (applying_) *request.mutable_candidate_urls() = candidate_.peer_urls();
  std::vector<Poll::Target> targets;
  targets.reserve(urls_.size());
  // A foreign cluster refuses a request with this ID, and so never hears of the candidate.
  for (const auto& [url, peer] : urls_) targets.push_back({{url}, {applying_ ? applying_to_ : 0}});
  poll_->start(std::move(targets), request, [this](const std::vector<Poll::Answer>& answers) {
    state_.peers.clear();
    for (const Poll::Answer& answer : answers) state_.peers.push_back(interpret(answer));
    if (urls_.size() > answers.size()) return timer_.arm(0);  // hear the new peers first
    std::vector<Poll::Target> members;
    for (const PeerView& peer : state_.peers) {
      if (peer.kind == PeerView::Kind::kMember) members.push_back({{peer.url}});
    }
    history::ask_histories(*fan_out_, std::move(members), dial_timeout_ms(deps_.options),
                           [this](const std::vector<history::PeerHistory>& histories) {
                             add_histories(histories);
                             decide();
                           });
  });
}

void Joiner::add_histories(const std::vector<history::PeerHistory>& histories) {
  auto next = histories.begin();
  for (PeerView& peer : state_.peers) {
    if (peer.kind != PeerView::Kind::kMember) continue;
    const history::PeerHistory& answer = *next++;
    peer.history = answer.report;
    if (answer.status.ok()) continue;
    peer = urls_.at(peer.url);
    peer.required = true;
    peer.note = answer.status.message();
  }
}

std::string Joiner::explain_kept_data(const PeerView& source) {
  const auto count_keys = [this](const backend::Reader& rows) {
    const Result<mvcc::RowSummary> summary = mvcc::summarize_rows(rows);
    if (!summary.ok()) return summary.status();
    state_.data.revision = summary->revision;
    state_.data.keys = static_cast<int64_t>(summary->living_keys);
    return Status();
  };
  if (!std::exchange(counted_keys_, true)) {
    // A damaged database is described without these numbers.
    static_cast<void>(backend::Backend::inspect(
        deps_.disk.files, env::join_path(deps_.options.data_dir, "member/snap/db"), count_keys));
  }
  return candidate_.reason() +
         ", but its data may be from another history, so nothing is changed. " +
         history::explain_conflict(deps_.options, state_.data,
                                   {.url = source.url, .report = source.history})
             .text();
}

PeerView Joiner::interpret(const Poll::Answer& answer) {
  PeerView peer = urls_.at(answer.target.urls.front());
  if (!answer.status.ok()) {
    peer.note = answer.status.message();
  } else if (answer.cluster_id == 0) {
    peer.kind = answer.response.blank() ? PeerView::Kind::kBlank : PeerView::Kind::kLost;
  } else {
    peer.kind = PeerView::Kind::kMember;
    peer.cluster_id = answer.cluster_id;
    peer.managed = !answer.unmanaged;
    peer.empty_log = answer.response.blank();
    peer.note = answer.response.report().waiting();
    if (auto members = schema::parse_members(answer.response.members()); members.ok()) {
      peer.members = std::move(*members);
      peer.confirmed = answer.response.confirmed();
    }
    for (const membership::Member& each : peer.members) {
      learn(each.peer_urls, /*required=*/true, peer.cluster_id);
    }
  }
  return peer;
}

// Aliases are looked up for every decision, so that a changed DNS record leaves no trace.
void Joiner::decide() {
  const auto on_aliases = [this](const Result<std::vector<std::string>>& aliases) {
    if (!aliases.ok()) return take({JoinStep::Kind::kWait, aliases.status().message()});
    JoinState state = with_aliases(state_, *aliases);
    drop_strangers(state);
    const auto lists_it = [&](const PeerView& peer) { return own_entry(state, peer) != nullptr; };
    if (std::ranges::any_of(state.peers, lists_it)) state_.was_listed = true;
    const JoinStep step = next_step(state);
    if (!state.only_founds && helps_to_found(state, step)) {
      const Status allowed = deps_.backup.poll(state.initial_cluster_id, loop_.now_ms());
      if (!allowed.ok()) return take({JoinStep::Kind::kWait, allowed.message()});
    }
    take(step);
  };
  alias_finder_.find(state_.own_urls, possible_aliases(state_), on_aliases);
}

void Joiner::take(const JoinStep& step) {
  // The new data may still be incomplete, so only the operator can say when to open it.
  const std::optional<uint64_t> data = data_identity();
  data_arrived_ = data && data != inspected_data_;
  if (data_arrived_) {
    applying_ = false;
    return wait("data has appeared in " + deps_.options.data_dir +
                " since this member started. Restart the member to use it");
  }
  switch (step.kind) {
    case JoinStep::Kind::kWait:
      applying_ = false;
      return wait(step.reason);
    case JoinStep::Kind::kKeepData:
      applying_ = false;
      return wait(explain_kept_data(*step.source));
    case JoinStep::Kind::kGiveUp:
      if (state_.removed != 0) return finish(setback_.status);
      return finish(Status(StatusCode::kFailedPrecondition,
                           "cannot start because " + candidate_.reason() + "; " + step.reason));
    case JoinStep::Kind::kFound:
      if (!state_.only_founds) {
        LOG_INFO(logger_, "autopilot is starting a new cluster: no initial member has data");
      }
      return finish(member::InitialMembers{founders_});
    case JoinStep::Kind::kAdopt:
      return finish(adopt(step));
    case JoinStep::Kind::kReplace:
      if (const Status status = ask_to_replace(*step.member); !status.ok()) return finish(status);
      break;
    case JoinStep::Kind::kApply:
      if (state_.replaces == 0 && state_.removed == 0)
        candidate_.set_reason("it was started with --join");
      break;
  }
  applying_ = true;
  applying_to_ = step.source->cluster_id;
  if (!step.source->note.empty()) return wait(step.source->note);
  wait(
      "the cluster has not admitted this member yet. If this lasts, check that the other members "
      "can reach " +
      candidate_.peer_urls(0) + " and that no other process uses that URL");
}

Status Joiner::ask_to_replace(const membership::Member& former) {
  std::vector<std::string> urls = former.peer_urls;
  std::ranges::sort(urls);
  candidate_.mutable_peer_urls()->Assign(urls.begin(), urls.end());
  if (state_.replaces == former.id) return Status();
  candidate_.set_replaces(former.id);
  candidate_.set_stay_learner(former.is_learner && !is_promotable(former.id));
  applying_ = false;  // until the record is durable
  GATEHOUSE_RETURN_IF_ERROR(directory_.write_record(candidate_));
  state_.replaces = former.id;
  LOG_WARN(logger_, "autopilot is replacing this member", {"reason", candidate_.reason()},
           {"former-member-id", to_hex(former.id)});
  return Status();
}

Result<member::InitialMembers> Joiner::adopt(const JoinStep& step) {
  if (!response().blank()) {
    const Result<std::string> moved = directory_.set_aside();
    GATEHOUSE_RETURN_IF_ERROR(moved.status());
    if (!moved->empty()) {
      LOG_WARN(logger_, "autopilot moved the former data aside; delete it when no longer needed",
               {"path", *moved});
    }
    GATEHOUSE_RETURN_IF_ERROR(directory_.remove_record());
  }
  LOG_INFO(logger_, "autopilot is joining the cluster",
           {"cluster-id", to_hex(step.source->cluster_id)},
           {"local-member-id", to_hex(step.member->id)}, {"is-learner", step.member->is_learner});
  member::InitialMembers initial{step.source->members, step.source->cluster_id};
  // Storage finds this member by its name, which need not be unique in the cluster.
  for (membership::Member& each : initial.members) {
    each.name = each.id == step.member->id ? deps_.options.name : to_hex(each.id);
  }
  return initial;
}

void Joiner::wait(const std::string& reason) {
  state_.last_reason = reason;
  const uint64_t now_ms = loop_.now_ms();
  if (state_.listened && now_ms >= next_log_ms_) {
    next_log_ms_ = now_ms + kLogIntervalMs;
    if (state_.only_founds) {
      LOG_ERROR(logger_, "refusing to found a second cluster", {"data-dir", deps_.options.data_dir},
                {"reason", reason});
    } else {
      LOG_WARN(logger_, "autopilot is waiting to join the cluster", {"reason", reason});
    }
  }
  const uint64_t listened_ms = began_ms_.value_or(now_ms) + listening_ms();
  timer_.arm(now_ms >= listened_ms ? kJoinPollMs : std::min(kJoinPollMs, listened_ms - now_ms));
}

void Joiner::finish(Result<member::InitialMembers> result) {
  if (!done_) return;
  timer_.cancel();
  poll_.reset();
  fan_out_.reset();
  alias_finder_.cancel();
  auto report = [done = std::exchange(done_, nullptr), result = std::move(result)]() mutable {
    done(std::move(result));
  };
  if (server_) {
    server_->drain(0, std::move(report));
  } else {
    loop_.post(std::move(report));
  }
}

}  // namespace gatehouse::autopilot
