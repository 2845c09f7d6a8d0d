#include "proxy/mirror/source_query.h"

#include <utility>
#include <vector>

#include "etcd/client/methods.h"
#include "proxy/mirror/history_check.h"
#include "proxy/mirror/sources.h"
#include "proxy/upstream/upstream.h"

namespace gatehouse::mirror {

struct SourceQuery::Ticket {
  std::shared_ptr<Batch> batch;
  rpc::UnaryDone done;
};

struct SourceQuery::Batch : std::enable_shared_from_this<Batch> {
  Batch(upstream::Upstream& upstream, const Caller& caller)
      : timer(upstream.executor(), [this, &upstream, caller] { start(upstream, caller); }) {
    timer.arm(0);
  }

  void start(upstream::Upstream& upstream, const Caller& caller) {
    call = caller.call(upstream, client::kMemberList.path,
                       {.deadline_ms = upstream.executor().now_ms() + HistoryCheck::kTimeoutMs},
                       Sources::request(),
                       [this](const rpc::CallResult& result, std::string_view response) {
                         const std::shared_ptr<Batch> alive = shared_from_this();
                         for (const auto& each : tickets) {
                           if (const auto ticket = each.lock()) ticket->done(result, response);
                         }
                       });
  }

  env::Timer timer;
  std::vector<std::weak_ptr<Ticket>> tickets;
  std::unique_ptr<rpc::ClientCall> call;
};

std::shared_ptr<SourceQuery::Ticket> SourceQuery::ask(const Caller& caller, rpc::UnaryDone done) {
  std::weak_ptr<Batch>& latest = latest_[caller.own ? 1 : 0];
  std::shared_ptr<Batch> batch = latest.lock();
  if (!batch || batch->call) latest = batch = std::make_shared<Batch>(upstream_, caller);
  auto ticket = std::make_shared<Ticket>(Ticket{batch, std::move(done)});
  batch->tickets.push_back(ticket);
  return ticket;
}

}  // namespace gatehouse::mirror
