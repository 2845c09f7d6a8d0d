#include "etcd/access/debug_access.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "etcd/access/http_caller.h"
#include "etcd/client/methods.h"
#include "proto/rpc.pb.h"

namespace gatehouse::etcd {
namespace {

constexpr uint64_t kKeyCheckTimeoutMs = 2000;

// Members check both branches of a transaction, and without a comparison never run the second.
std::string may_read_all_request() {
  etcdserverpb::TxnRequest txn;
  etcdserverpb::RangeRequest& range = *txn.add_failure()->mutable_request_range();
  range.set_key(std::string(1, '\0'));
  range.set_range_end(std::string(1, '\0'));
  range.set_serializable(true);  // the pages are needed most when there is no leader
  return txn.SerializeAsString();
}

class PageWithKeys final : public http::StreamHandler {
 public:
  PageWithKeys(http::ServerStream& stream, env::Executor& executor, debug::Pages& pages,
               std::vector<DebugCluster> clusters)
      : stream_(stream), executor_(executor), pages_(pages), clusters_(std::move(clusters)) {
    for (const DebugCluster& cluster : clusters_) check(cluster);
  }

  void on_body(std::string_view bytes) override { stream_.consumed(bytes.size()); }
  void on_end(const http::Headers&) override {}
  void on_abort(const http::Abort& abort) override {
    caller_.reset();
    calls_.clear();
    if (page_) page_->on_abort(abort);
  }

 private:
  void check(const DebugCluster& cluster) {
    auto done = [this, &cluster](const rpc::CallResult& result, std::string_view) {
      if (result.status.ok()) readable_.push_back(&cluster);
      if (++answers_ == clusters_.size()) show();
    };
    if (cluster.addressed) {
      caller_.emplace(stream_, *cluster.members, kKeyCheckTimeoutMs);
      return caller_->call(client::kTxn.path, may_read_all_request(), done);
    }
    rpc::CallOptions options;
    options.deadline_ms = executor_.now_ms() + kKeyCheckTimeoutMs;
    calls_.push_back(rpc::call_unary(*cluster.members, client::kTxn.path, options,
                                     may_read_all_request(), done));
  }

  void show() {
    page_ = pages_.start(stream_, executor_, [this](std::string_view source) {
      return std::any_of(readable_.begin(), readable_.end(),
                         [&](const DebugCluster* cluster) { return cluster->sources(source); });
    });
  }

  http::ServerStream& stream_;
  env::Executor& executor_;
  debug::Pages& pages_;
  const std::vector<DebugCluster> clusters_;
  std::vector<const DebugCluster*> readable_;
  size_t answers_ = 0;
  std::optional<HttpCaller> caller_;
  std::vector<std::unique_ptr<rpc::ClientCall>> calls_;
  std::unique_ptr<http::StreamHandler> page_;
};

}  // namespace

std::unique_ptr<http::StreamHandler> start_debug_page(http::ServerStream& stream,
                                                      env::Executor& executor, debug::Pages& pages,
                                                      std::vector<DebugCluster> clusters) {
  if (clusters.empty() || !pages.shows_keys(stream.request())) return pages.start(stream, executor);
  return std::make_unique<PageWithKeys>(stream, executor, pages, std::move(clusters));
}

}  // namespace gatehouse::etcd
