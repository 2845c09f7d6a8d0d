#include "proxy/layer4/forwarder.h"

#include <chrono>
#include <utility>

#include "proxy/layer4/pipe.h"

namespace gatehouse::layer4 {

struct Forwarder::Connection {
  Connections::iterator place;
  std::unique_ptr<env::ByteStream> client;  // until it is joined
  std::vector<bool> tried;                  // by endpoint
  std::unique_ptr<net::Dial> dial;
  std::unique_ptr<Pipe> pipe;
};

struct Forwarder::Probe {
  Probe(Forwarder& owner, size_t endpoint)
      : timer(owner.executor_, [&owner, endpoint] { owner.probe(endpoint); }) {}
  env::Timer timer;
  std::unique_ptr<net::Dial> dial;
};

Forwarder::Forwarder(env::Executor& executor, net::Dialer& dialer, Endpoints& endpoints,
                     const Metrics& metrics, const Options& options, log::Logger logger)
    : executor_(executor),
      dialer_(dialer),
      endpoints_(endpoints),
      metrics_(metrics),
      options_(options),
      logger_(std::move(logger)),
      random_(options.seed | 1),
      drained_timer_(executor, [this] {
        UniqueFunction<void()> drained = std::exchange(drained_, nullptr);
        drained();
      }) {
  for (size_t i = 0; i < endpoints_.size(); ++i) {
    joined_.push_back(metrics_.connections.with({endpoints_[i].address}));
    failures_.push_back(metrics_.dial_failures.with({endpoints_[i].address}));
    probes_.push_back(std::make_unique<Probe>(*this, i));
  }
}

Forwarder::~Forwarder() = default;

void Forwarder::accept(std::unique_ptr<env::ByteStream> client) {
  metrics_.open.add();
  connections_.push_front(std::make_unique<Connection>());
  Connection& connection = *connections_.front();
  connection.place = connections_.begin();
  connection.client = std::move(client);
  connection.tried.resize(endpoints_.size());
  dial_next(connection);
}

void Forwarder::dial_next(Connection& connection) {
  const std::optional<size_t> endpoint = endpoints_.pick(connection.tried, random());
  if (!endpoint) {
    metrics_.refused.add();
    LOG_WARN_LIMITED(logger_, "closed a connection: no endpoint is reachable",
                     {"client", connection.client->peer().address});
    return end(connection);
  }
  connection.tried[*endpoint] = true;
  connection.dial = dialer_.dial(
      endpoints_[*endpoint].address,
      [this, &connection, endpoint = *endpoint](Result<std::unique_ptr<env::ByteStream>> stream) {
        executor_.destroy_later(std::move(connection.dial));
        on_dialled(connection, endpoint, std::move(stream));
      });
}

void Forwarder::on_dialled(Connection& connection, size_t endpoint,
                           Result<std::unique_ptr<env::ByteStream>> stream) {
  if (!stream.ok()) {
    failures_[endpoint].add();
    leave_out(endpoint, stream.status());
    return dial_next(connection);
  }
  joined_[endpoint].add();
  if (endpoints_.take_back(endpoint)) {
    LOG_INFO(logger_, "activated", {"address", endpoints_[endpoint].address});
  }
  connection.pipe = std::make_unique<Pipe>(
      executor_, std::move(connection.client), *std::move(stream), options_.idle_ms, metrics_,
      [this, &connection](const Status& why) {
        if (why.code() == StatusCode::kDeadlineExceeded) metrics_.idle.add();
        end(connection);
      });
}

void Forwarder::end(Connection& connection) {
  metrics_.open.sub();
  std::unique_ptr<Connection> ended = std::move(*connection.place);
  connections_.erase(ended->place);
  executor_.destroy_later(std::move(ended));  // this may be inside a callback of one of its streams
  check_drained();
}

// ---- who is left out

void Forwarder::leave_out(size_t endpoint, const Status& why) {
  if (!endpoints_.leave_out(endpoint)) return;
  LOG_WARN(logger_, "deactivated endpoint", {"address", endpoints_[endpoint].address},
           {"interval", std::chrono::milliseconds(options_.retry_ms)}, {"error", why.message()});
  probes_[endpoint]->timer.arm(options_.retry_ms);
}

void Forwarder::probe(size_t endpoint) {
  if (endpoints_.in_use(endpoint)) return;  // a client's connection was made meanwhile
  Probe& probe = *probes_[endpoint];
  probe.dial = dialer_.dial(
      endpoints_[endpoint].address,
      [this, endpoint, &probe](const Result<std::unique_ptr<env::ByteStream>>& stream) {
        executor_.destroy_later(std::move(probe.dial));
        if (stream.ok()) {
          if (endpoints_.take_back(endpoint)) {
            LOG_INFO(logger_, "activated", {"address", endpoints_[endpoint].address});
          }
          return;
        }
        LOG_DEBUG(logger_, "failed to activate endpoint (stay inactive for another interval)",
                  {"address", endpoints_[endpoint].address},
                  {"interval", std::chrono::milliseconds(options_.retry_ms)},
                  {"error", stream.status().message()});
        probe.timer.arm(options_.retry_ms);
      });
}

// ---- the end

void Forwarder::drain(UniqueFunction<void()> done) {
  drained_ = std::move(done);
  check_drained();
}

void Forwarder::check_drained() {
  if (drained_ && connections_.empty()) drained_timer_.arm(0);
}

void Forwarder::close_all() {
  while (!connections_.empty()) end(*connections_.front());
}

// xorshift64 (Marsaglia, 2003): for a choice by weight it need not be better.
uint64_t Forwarder::random() {
  random_ ^= random_ << 13;
  random_ ^= random_ >> 7;
  random_ ^= random_ << 17;
  return random_;
}

}  // namespace gatehouse::layer4
