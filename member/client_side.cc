#include "member/client_side.h"

#include <string>
#include <utility>

#include "common/base/check.h"
#include "etcd/errors.h"
#include "member/options/version.h"
#include "member/settings.h"

namespace gatehouse::member {
namespace {

// Requests of one surface on one loop.
class SurfaceHandler final : public http::RequestHandler {
 public:
  SurfaceHandler(Worker& worker, admin::Surface surface) : worker_(worker), surface_(surface) {}
  std::unique_ptr<http::StreamHandler> on_request(http::ServerStream& stream) override {
    return worker_.start(stream, surface_);
  }

 private:
  Worker& worker_;
  const admin::Surface surface_;
};

}  // namespace

ClientSide::ClientSide(NodeState& node, RaftSide& raft, loop::EventLoop& main_loop, size_t loops)
    : node_(node), loop_(main_loop), loops_("member", loops) {
  StateMachine& state = node_.state;
  WorkerOptions options = worker_options(options_);
  options.gateway.background = &node_.background;
  rpc::add_budget_metrics(node_.registry, &sort_budget_);
  options.limits.sort_budget = &sort_budget_;
  options.callers.web_tokens = state.web_tokens.get();
  transcoder_.emplace(options.gateway.max_body_bytes);
  options.usage = node_.usage;
  node_.usage->collect = [&raft](std::string request, usage::ClusterTraffic::Done done) {
    raft.loop().post([&raft, request = std::move(request), done = std::move(done)]() mutable {
      raft.peers().collect_traffic(request, std::move(done));
    });
  };
  cors_.emplace(options.access.origins);
  shared_.emplace(Shared{node_.logger,
                         node_.registry,
                         node_.pages,
                         node_.metrics,
                         node_.replica_metrics,
                         node_.admin_metrics,
                         node_.gateway_metrics,
                         node_.watch_metrics,
                         *transcoder_,
                         *cors_,
                         health_,
                         raft.replica(),
                         state.parts(),
                         raft.operations(),
                         node_.background,
                         disk_reads_,
                         disk_lists_,
                         state.storage.identity.cluster_id,
                         state.storage.identity.node_id,
                         std::string(kEtcdVersion),
                         [&raft](PeerStatuses::Done done) {
                           raft.loop().post([&raft, done = std::move(done)]() mutable {
                             raft.peers().ask_statuses(std::move(done));
                           });
                         }});
  shared_->autopilot_json = [this] { return node_.journal.json(); };
  shared_->autopilot_command = std::bind_front(&RaftSide::run_autopilot_command, &raft);
  workers_.resize(loops);
  for (size_t i = 0; i < loops; ++i) {
    loops_.run_on(i,
                  [&] { workers_[i] = std::make_unique<Worker>(loops_[i], *shared_, options, i); });
  }
}

Status ClientSide::listen() {
  const auto server_for = [this](admin::Surface surface) -> httpio::HttpServer& {
    const auto factory =
        [this, surface](env::Executor& executor) -> std::unique_ptr<http::RequestHandler> {
      size_t i = 0;
      while (&loops_[i] != &executor) ++i;
      return std::make_unique<SurfaceHandler>(*workers_[i], surface);
    };
    httpio::HttpServerOptions server = client_server_options(options_);
    server.pages = &node_.pages;
    server.page = kConnectionsPage;
    servers_.push_back(std::make_unique<httpio::HttpServer>(loop_, loops_.loops(), factory, server,
                                                            &connection_log_));
    return *servers_.back();
  };
  const bool split = !options_.listen_client_http_urls.empty();
  const auto serve_at = [&](const std::vector<Url>& urls, admin::Surface surface) {
    return listen_at(server_for(surface), urls, node_.tls.client.get());
  };
  GATEHOUSE_RETURN_IF_ERROR(serve_at(options_.listen_client_urls,
                                     split ? admin::Surface::kGrpcOnly : admin::Surface::kAll));
  if (split) {
    GATEHOUSE_RETURN_IF_ERROR(
        serve_at(options_.listen_client_http_urls, admin::Surface::kHttpOnly));
  }
  if (options_.listen_metrics_urls.empty()) return Status();
  return serve_at(options_.listen_metrics_urls, admin::Surface::kMetrics);
}

void ClientSide::drain(uint64_t deadline_ms, const std::function<void()>& done) {
  CHECK(!servers_.empty() && servers_left_ == 0);
  const Status stopped = etcd::errors::kStopped.status();
  for (size_t i = 0; i < workers_.size(); ++i) {
    loops_[i].post([worker = workers_[i].get(), stopped] { worker->end_streams(stopped); });
  }
  servers_left_ = servers_.size();
  for (const auto& server : servers_) {
    server->drain(deadline_ms, [this, done] {
      if (--servers_left_ == 0) done();
    });
  }
}

void ClientSide::close_servers() {
  CHECK(servers_left_ == 0);
  servers_.clear();
}

void ClientSide::stop_workers() {
  for (size_t i = 0; i < workers_.size(); ++i) {
    loops_.run_on(i, [&] { workers_[i]->stop(etcd::errors::kStopped.status()); });
  }
}

void ClientSide::destroy_workers() {
  CHECK(servers_.empty());
  for (size_t i = 0; i < workers_.size(); ++i) loops_.run_on(i, [&] { workers_[i].reset(); });
  // Their jobs read the database and post to the loops.
  disk_reads_.wait();
  disk_lists_.wait();
}

}  // namespace gatehouse::member
