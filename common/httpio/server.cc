#include "common/httpio/server.h"

#include <algorithm>
#include <utility>

#include "common/base/check.h"
#include "common/base/limit.h"
#include "common/httpio/server_worker.h"
#include "common/net/local_addresses.h"

namespace gatehouse::httpio {

// One worker loop. `connections` lives on that loop's thread only, from its first task to its last.
struct HttpServer::Worker {
  loop::EventLoop& loop;
  TrafficCounters counters{};
  std::unique_ptr<ServerWorker> connections{};
  std::unique_ptr<debug::Pages::Source> shown{};  // where there is a page for them
};

// One address listened on.
struct HttpServer::Port final : net::Listener::Handler {
  Port(HttpServer& server_in, tls::ReloadingContext* tls_in, bool clear_too_in)
      : server(server_in), tls(tls_in), clear_too(clear_too_in) {}

  HttpServer& server;
  tls::ReloadingContext* const tls;
  const bool clear_too;
  std::unique_ptr<net::Listener> listener;

  void on_stream(size_t worker, std::unique_ptr<env::ByteStream> stream) override {
    server.workers_[worker]->connections->adopt(
        std::move(stream), tls == nullptr ? nullptr : tls->current(), clear_too);
  }

  void on_accept_paused(const Status& why) override {
    count_reached(Limit::kConnections);
    if (server.observer_ != nullptr) server.observer_->on_accept_paused(why);
  }
};

HttpServer::HttpServer(loop::EventLoop& loop, const std::vector<loop::EventLoop*>& workers,
                       HandlerFactory factory, const HttpServerOptions& options,
                       ServerObserver* observer)
    : loop_(loop),
      // At a low priority, busy neighbors on the host would make handshakes time out.
      handshakes_("tls-handshake", workers.size(), env::BackgroundThreads::Priority::kNormal,
                  env::BackgroundThreads::Order::kNewestFirst),
      options_(options),
      observer_(observer),
      drain_timer_(loop, [this] { force_close(); }),
      tls_timer_(loop, [this] { check_certificates(); }) {
  CHECK_MSG(!workers.empty(), "a server without workers");
  options_.connection.handshakes = &handshakes_;
  for (loop::EventLoop* worker_loop : workers) {
    auto worker = std::shared_ptr<Worker>(new Worker{*worker_loop});
    const std::string name = "loop " + std::to_string(workers_.size());
    workers_.push_back(worker);
    worker_loop->post([this, worker, factory, name] {
      worker->connections = std::make_unique<ServerWorker>(
          worker->loop, factory(worker->loop), options_.connection, worker->counters, observer_);
      if (options_.pages == nullptr) return;
      worker->shown = options_.pages->add(
          options_.page, name, worker->loop,
          [connections = worker->connections.get()](debug::Part& part) { connections->tell(part); });
    });
  }
}

HttpServer::~HttpServer() {
  CHECK_MSG(retired_ && workers_left_ == 0, "a server destroyed before it was drained");
}

Result<net::Address> HttpServer::listen(const net::Address& address, tls::ReloadingContext* tls,
                                        bool clear_too) {
  CHECK_MSG(!retired_, "listen() after drain()");
  for (const auto& earlier : ports_) {
    const net::Address& taken = earlier->listener->address();
    if (!net::is_wildcard(taken) || taken.port != address.port || taken.host == address.host)
      continue;
    if (!net::is_wildcard(address)) {
      earlier->listener->release_ipv6();
    } else if (earlier->tls == tls && earlier->clear_too == clear_too) {
      return address;  // the other wildcard serves both families
    }
  }
  auto port = std::make_unique<Port>(*this, tls, clear_too);
  std::vector<loop::EventLoop*> loops;
  for (const auto& worker : workers_) loops.push_back(&worker->loop);
  Result<std::unique_ptr<net::Listener>> listener =
      net::Listener::listen(loop_, address, std::move(loops), *port, options_.listener);
  if (!listener.ok()) return listener.status();
  port->listener = *std::move(listener);
  net::Address bound = port->listener->address();
  ports_.push_back(std::move(port));
  if (tls != nullptr && !tls_timer_.armed()) tls_timer_.arm(options_.tls_check_interval_ms);
  return bound;
}

void HttpServer::check_certificates() {
  std::vector<tls::ReloadingContext*> seen;
  for (const auto& port : ports_) {
    if (port->tls == nullptr || std::count(seen.begin(), seen.end(), port->tls) != 0) continue;
    seen.push_back(port->tls);
    const Result<bool> changed = port->tls->check_files();
    if (observer_ == nullptr || (changed.ok() && !*changed)) continue;
    observer_->on_tls_reloaded(changed.status());
  }
  tls_timer_.arm(options_.tls_check_interval_ms);
}

void HttpServer::drain(uint64_t deadline_ms, UniqueFunction<void()> done) {
  if (retired_) {
    drained_.push_back(std::move(done));
  } else {
    retire(std::move(done));
  }
  const uint64_t deadline = loop_.now_ms() + deadline_ms;
  if (!draining_ || deadline < drain_deadline_ms_) {
    drain_deadline_ms_ = deadline;
    drain_timer_.arm(deadline_ms);
  }
  if (std::exchange(draining_, true)) return;
  for (const std::shared_ptr<Worker>& worker : workers_) {
    worker->loop.post([worker] {
      if (worker->connections != nullptr) worker->connections->close_idle();
    });
  }
}

void HttpServer::retire(UniqueFunction<void()> done) {
  CHECK_MSG(!std::exchange(retired_, true), "a server retired twice");
  drained_.push_back(std::move(done));
  tls_timer_.cancel();
  // The ports stay: connections may be on their way to the workers.
  for (const auto& port : ports_) port->listener.reset();
  stop_workers();
}

void HttpServer::stop_workers() {
  workers_left_ = workers_.size();
  for (const std::shared_ptr<Worker>& worker : workers_) {
    worker->loop.post([this, worker] {
      worker->connections->retire([this, worker] {
        worker->shown.reset();
        worker->connections.reset();
        loop_.post([this] {
          if (--workers_left_ > 0) return;
          drain_timer_.cancel();
          // The last of them may destroy this server.
          std::vector<UniqueFunction<void()>> drained = std::move(drained_);
          for (UniqueFunction<void()>& done : drained) done();
        });
      });
    });
  }
}

void HttpServer::force_close() {
  for (const std::shared_ptr<Worker>& worker : workers_) {
    // By now the server may be gone when the task runs.
    worker->loop.post([worker] {
      if (worker->connections != nullptr) {
        worker->connections->close_all(unavailable("the server is shutting down"));
      }
    });
  }
}

Traffic HttpServer::traffic() const {
  Traffic sum;
  for (const auto& worker : workers_) sum.add(worker->counters);
  return sum;
}

}  // namespace gatehouse::httpio
