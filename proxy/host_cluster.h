// HostCluster: gives the host's agent (proxy/host) its way to the members.
//
// Thread: the upstream's loop.
#pragma once

#include "common/metrics/metrics.h"
#include "etcd/client/txn_splitter.h"
#include "proxy/host/sources/cluster.h"
#include "proxy/upstream/account.h"
#include "proxy/upstream/releases.h"
#include "proxy/upstream/upstream.h"

namespace gatehouse::proxy {

class HostCluster final : public sources::Cluster {
 public:
  // The upstream outlives it and its calls.
  HostCluster(upstream::Upstream& upstream, metrics::Counter lost_events)
      : upstream_(upstream), lost_events_(lost_events) {}

  std::unique_ptr<rpc::ClientCall> start(std::string_view path, const rpc::CallOptions& options,
                                         rpc::ClientHandler& handler) override {
    return splitter_.start(path, options, handler);
  }

  env::Executor& executor() override { return upstream_.executor(); }
  env::Entropy& entropy() override { return upstream_.entropy(); }
  const log::Logger& logger() const override { return upstream_.logger(); }

  uint64_t last_connection() const override { return upstream_.last_connection(); }
  std::unique_ptr<rpc::CallTarget> calls_up_to(uint64_t connection) override {
    return std::make_unique<upstream::Target>(upstream_, unary(connection));
  }
  std::unique_ptr<rpc::CallTarget> watches_up_to(uint64_t connection) override {
    return std::make_unique<upstream::Target>(
        upstream_, upstream::CallKind{.stream = true, .own = true, .max_connection = connection});
  }
  void on_watch_canceled(std::string_view reason) override {
    if (upstream::Account* account = upstream_.options().account) account->on_refused(reason);
  }
  void on_lost_event() override { lost_events_.add(); }

  std::vector<std::string> endpoints() const override { return upstream_.endpoints(); }
  std::optional<int64_t> revision_of(uint64_t member_id) const override {
    const std::optional<upstream::MemberStatus> status = upstream_.status_of(member_id);
    return status ? std::optional(status->revision) : std::nullopt;
  }

 private:
  static_assert(kAnyConnection == upstream::kAnyConnection);

  static upstream::CallKind unary(uint64_t connection) {
    return {.repeat = upstream::Repeat::kUntilAnswered, .own = true, .max_connection = connection};
  }

  upstream::Upstream& upstream_;
  const metrics::Counter lost_events_;
  upstream::Target calls_{upstream_, unary(kAnyConnection)};
  client::TxnSplitter splitter_{calls_, [this] { return withstands_txn_reads(upstream_); }};
};

}  // namespace gatehouse::proxy
