#include "common/rpc/health.h"

#include <map>
#include <optional>
#include <set>
#include <utility>

#include "common/base/mutex.h"
#include "common/rpc/typed.h"
#include "proto/health.pb.h"

namespace gatehouse::rpc {
namespace {

namespace health_pb = grpc::health::v1;

constexpr char kService[] = "grpc.health.v1.Health";

class WatchHandler;

// The way from any thread to a watcher: the task that is posted holds it, and finds nobody once the
// watcher has gone.
struct Watcher {
  env::Executor* executor;
  WatchHandler* handler;  // only on the executor's thread
};

}  // namespace

struct HealthService::Board {
  // An unknown service has no status.
  std::optional<ServingStatus> status_of(const std::string& service) {
    const MutexLock lock(mutex);
    const auto found = services.find(service);
    if (found == services.end()) return std::nullopt;
    return found->second;
  }

  // Under the mutex: a watcher that is on the list has an executor that lives.
  void tell_watchers() REQUIRES(mutex);

  Mutex mutex;
  std::map<std::string, ServingStatus> services GUARDED_BY(mutex);
  bool shut GUARDED_BY(mutex) = false;
  std::set<std::shared_ptr<Watcher>> watchers GUARDED_BY(mutex);
};

namespace {

using Board = HealthService::Board;

// Serves Watch, and Check as a watch that ends after its first response.
class WatchHandler final : public ServerHandler {
 public:
  WatchHandler(ServerCall& call, std::shared_ptr<Board> board, HealthService::Probe probe)
      : call_(call),
        board_(std::move(board)),
        probe_(std::move(probe)),
        probe_timer_(call.executor(), [this] { run_probe(); }) {}

  ~WatchHandler() override {
    if (watcher_ == nullptr) return;
    watcher_->handler = nullptr;
    const MutexLock lock(board_->mutex);
    board_->watchers.erase(watcher_);
  }

  void on_message(std::string_view message) override { parsed_ = parse_message(message, request_); }

  void on_half_close() override {
    if (!parsed_.ok()) {
      call_.finish(parsed_);
      return;
    }
    watcher_ = std::make_shared<Watcher>(Watcher{&call_.executor(), this});
    {
      const MutexLock lock(board_->mutex);
      board_->watchers.insert(watcher_);
    }
    look();
    if (probe_ && !ended_) run_probe();
  }

  void on_can_send() override { look(); }
  void on_cancel(const Status&) override { end(); }

  // Sends the status if it is not what was sent last.
  void look() {
    if (ended_ || !call_.can_send()) return;
    std::optional<ServingStatus> status = board_->status_of(request_.service());
    const bool once = call_.method().kind == MethodKind::kUnary;
    if (once && !status) return finish(not_found("unknown service"));
    if (probe_ && status == ServingStatus::kServing) {
      if (!ready_.has_value()) return;
      if (!*ready_) status = ServingStatus::kNotServing;
    }
    const auto wire = status ? static_cast<health_pb::HealthCheckResponse::ServingStatus>(*status)
                             : health_pb::HealthCheckResponse::SERVICE_UNKNOWN;
    if (std::exchange(sent_, wire) == wire) return;
    health_pb::HealthCheckResponse response;
    response.set_status(wire);
    send_message(call_, response);
    if (once) finish(Status());
  }

 private:
  void run_probe() {
    probe_call_ = probe_([this](bool ready) {
      ready_ = ready;
      probe_timer_.arm(HealthService::kProbeIntervalMs);
      look();
    });
  }

  void end() {
    ended_ = true;
    probe_timer_.cancel();
    probe_call_.reset();
  }

  void finish(const Status& status) {
    end();
    call_.finish(status);
  }

  ServerCall& call_;
  const std::shared_ptr<Board> board_;
  const HealthService::Probe probe_;
  env::Timer probe_timer_;
  std::unique_ptr<ClientCall> probe_call_;
  std::optional<bool> ready_;  // the last result of the probe
  health_pb::HealthCheckRequest request_;
  Status parsed_;
  bool ended_ = false;
  std::shared_ptr<Watcher> watcher_;
  std::optional<health_pb::HealthCheckResponse::ServingStatus> sent_;
};

}  // namespace

void HealthService::Board::tell_watchers() {
  for (const std::shared_ptr<Watcher>& watcher : watchers) {
    watcher->executor->post([watcher] {
      if (watcher->handler != nullptr) watcher->handler->look();
    });
  }
}

HealthService::HealthService() : board_(std::make_shared<Board>()) {
  board_->services[""] = ServingStatus::kServing;
}
HealthService::~HealthService() = default;

void HealthService::add_to(Server& server, const Probe& probe) {
  const auto factory = [board = board_, probe](ServerCall& call) -> std::unique_ptr<ServerHandler> {
    return std::make_unique<WatchHandler>(call, board, probe);
  };
  server.add({kService, "Check", MethodKind::kUnary}, factory);
  server.add({kService, "Watch", MethodKind::kServerStream}, factory);
}

void HealthService::set(const std::string& service, ServingStatus status) {
  const MutexLock lock(board_->mutex);
  board_->services[service] = board_->shut ? ServingStatus::kNotServing : status;
  board_->tell_watchers();
}

void HealthService::clear(const std::string& service) {
  const MutexLock lock(board_->mutex);
  board_->services.erase(service);
  board_->tell_watchers();
}

void HealthService::shut_down() {
  const MutexLock lock(board_->mutex);
  board_->shut = true;
  for (auto& [service, status] : board_->services) status = ServingStatus::kNotServing;
  board_->tell_watchers();
}

}  // namespace gatehouse::rpc
