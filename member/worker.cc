#include "member/worker.h"

#include "common/rpc/reflection.h"
#include "etcd/access/rpc_routes.h"
#include "etcd/lasting_methods.h"
#include "etcd/usage/http_audit.h"
#include "member/api/pin_limit.h"
#include "member/api/services.h"
#include "member/debug_pages.h"

namespace gatehouse::member {

namespace {

watch::WatchGroupOptions watch_options(const Shared& shared, const WorkerOptions& options,
                                       env::Entropy& entropy, const replica::Progress& progress,
                                       api::Context& context) {
  watch::WatchGroupOptions watch;
  watch.identity = {.cluster_id = shared.cluster_id, .member_id = shared.member_id};
  watch.term = [&progress] { return progress.term.load(std::memory_order_relaxed); };
  watch.fragment_bytes = options.server.max_receive_bytes;
  watch.progress_interval_ms = options.progress_notify_interval_ms;
  watch.entropy = &entropy;
  watch.disk_reads = &shared.disk_reads;
  watch.metrics = &shared.watch_metrics;
  watch.limit_pin = [&context] {
    return [limit = api::PinLimit::of_view(context)]() mutable { return limit.measure(); };
  };
  return watch;
}

api::WatchContext watch_context(const WorkerOptions& options, const replica::Progress& progress,
                                const api::Callers& callers) {
  api::WatchContext context;
  context.may_watch = [&callers](const rpc::ServerCall& call, std::string_view key,
                                 std::string_view range_end) {
    const Result<api::Identity> who = callers.identify(call);
    return who.ok() ? callers.users().check_read(who->caller(), key, range_end) : who.status();
  };
  context.access_version = [&callers] { return callers.users().access_version(); };
  context.oldest_valid_version = [&callers] { return callers.users().oldest_valid_version(); };
  context.user_of = [&callers](const rpc::ServerCall& call) {
    const Result<api::Identity> who = callers.identify(call);
    return who.ok() ? who->name : std::string();
  };
  context.may_continue = [&callers](const etcd::AccessGrant& grant, std::string_view key,
                                    std::string_view range_end) {
    return callers.users().may_still_read(grant.user, grant.version, key, range_end);
  };
  context.has_leader = [&progress] { return progress.leader != 0; };
  context.refusal = [&progress] {
    return progress.damage.refuses_clients ? progress.damage.error() : Status();
  };
  context.only_voter = [&progress] { return progress.leads_alone.load(); };
  context.election_timeout_ms = options.election_timeout_ms;
  return context;
}

}  // namespace

Worker::Worker(loop::EventLoop& loop, Shared& shared, const WorkerOptions& options, size_t index)
    : loop_(loop),
      shared_(shared),
      options_(options),
      lane_(shared.replica.make_lane(loop, index)),
      views_(loop, shared.state.store, lane_->progress()),
      points_(loop, views_, shared.disk_reads),
      lists_(loop),
      request_log_(shared.logger, options.limits.warn_request),
      read_times_(shared.registry, shared.replica_metrics, options.warn_apply, shared.logger),
      callers_(shared.state.users, options.callers),
      context_{*lane_,
               shared.state.store,
               shared.state.backend,
               shared.state.lessor,
               shared.state.alarms,
               shared.state.cluster,
               callers_,
               shared.operations,
               shared.background,
               shared.disk_reads,
               shared.disk_lists,
               api::HeaderWriter(shared.cluster_id, shared.member_id, lane_->progress().term),
               views_,
               points_,
               lists_,
               request_log_,
               read_times_,
               shared.metrics.hash,
               options.limits,
               shared.version,
               shared.logger},
      server_metrics_(shared.registry),
      request_metrics_(shared.registry, server_metrics_, request_log_),
      gate_(*lane_, callers_, options.election_timeout_ms, &shared.state.cluster),
      to_collector_(loop, {}),
      spans_(options.tracing
                 ? std::make_unique<otlp::Exporter>(loop, entropy_, to_collector_, *options.tracing,
                                                    shared.logger, shared.registry)
                 : nullptr),
      server_(options.server, &request_metrics_),
      watches_(loop, shared.state.feed, shared.state.store,
               watch_options(shared, options, entropy_, lane_->progress(), context_)),
      watch_service_(watches_, watch_context(options, lane_->progress(), callers_)),
      local_(server_, loop),
      internal_(server_, loop, api::internal_peer()),
      lock_(local_, [&shared] { return !shared.state.cluster.all_current(); }),
      election_(local_, [&shared] { return !shared.state.cluster.all_current(); }),
      cluster_status_(loop, with_passwords_, shared.transcoder, shared.ask_peers),
      gateway_(options.rest ? std::make_unique<gateway::Gateway>(
                                  loop, local_, tokens_, shared.transcoder, shared.gateway_metrics,
                                  options.gateway, shared.cors)
                            : nullptr),
      v2_(options.v2
              ? std::make_unique<v2keys::Service>(loop, local_, tokens_, *options.v2, shared.cors)
              : nullptr),
      router_(server_, with_passwords_, shared.background, gateway_.get(), v2_.get(),
              shared.registry, shared.admin_metrics, shared.logger, shared.pages, *this, loop,
              options_.access, shared.cors) {
  if (spans_) server_.trace_with(spans_->tracer());
  if (options.v2 && index == 0) {
    v2_expiry_.emplace(loop, entropy_, internal_, internal_, options.v2->prefix);
  }
  api::add_kv(services_, context_);
  api::add_watch(services_, watch_service_);
  api::add_lease(services_, context_);
  api::add_cluster(services_, context_);
  api::add_auth(services_, context_);
  api::add_maintenance(services_, context_);
  api::add_gated(services_, gate_, server_);
  shared.health.add_to(server_);
  server_metrics_.prepare(server_.methods());
  // etcd has no series of these before they are used.
  lock_.add_to(services_);
  election_.add_to(services_);
  usage::add_member_service(services_, context_, *options_.usage);
  autopilot::add_service(services_, context_, shared.autopilot_command);
  api::add_gated(services_, gate_, server_);
  rpc::add_reflection(server_);
  lasting_.watch_over(server_, etcd::is_lasting_method);
  recorder_.attach_to(server_, canonical::Purpose::kExecute);

  const std::string name = "loop " + std::to_string(index);
  sources_.push_back(shared.pages.add(
      kWatchersPage, name, loop, [this](debug::Part& part) { watch_service_.tell(part); }));
  sources_.push_back(shared.pages.add(kQueuesPage, name, loop, [this](debug::Part& part) {
    if (!part.item()) return;
    part.add("proposals_without_outcome", lane_->waiting())
        .add("reads_waiting", lane_->reads_waiting())
        .add("calls_of_own_services", local_.calls_in_flight())
        .add("watch_streams", watch_service_.streams())
        .add("watchers", watches_.watchers())
        .add("watchers_synced", watches_.synced_watchers());
  }));
  etcd::check_rpc_routes(server_);
}

Worker::~Worker() = default;

std::unique_ptr<http::StreamHandler> Worker::start(http::ServerStream& stream,
                                                   admin::Surface surface) {
  const auto route = [&](http::ServerStream& request) { return router_.start(request, surface); };
  usage::AuditLog* const audit = options_.usage->audit.get();
  if (audit == nullptr) return route(stream);
  return usage::start_audited(stream, *audit, router_.table().find(web::path_of(stream.request())),
                              &recorder_, &tokens_, route);
}

std::vector<admin::Alarm> Worker::alarms() const {
  std::vector<admin::Alarm> alarms;
  for (const alarm::Alarm& each : shared_.state.alarms.list()) {
    switch (each.type) {
      case alarm::kNoSpace:
        alarms.push_back(admin::Alarm::kNospace);
        break;
      case alarm::kCorrupt:
        alarms.push_back(admin::Alarm::kCorrupt);
        break;
      default:
        alarms.push_back(admin::Alarm::kUnknown);
    }
  }
  return alarms;
}

admin::Versions Worker::versions() const {
  const auto members = shared_.state.cluster.members();
  return {shared_.version, members->version, members->version};
}

void Worker::serializable_read(Done done) {
  // From a later turn, as its contract says.
  loop_.post([done = std::move(done)]() mutable { done(Status()); });
}

void Worker::linearizable_read(Done done) { lane_->probe(std::move(done)); }

}  // namespace gatehouse::member
