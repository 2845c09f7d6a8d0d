#include "etcd/client/txn_splitter.h"

#include <algorithm>
#include <optional>
#include <vector>

#include "common/env/lifetime.h"
#include "etcd/client/call.h"

namespace gatehouse::client {
namespace {

bool has_only_ranges(const etcdserverpb::TxnRequest& txn) {
  return txn.compare().empty() && txn.failure().empty() && !txn.success().empty() &&
         std::ranges::all_of(txn.success(), &etcdserverpb::RequestOp::has_request_range);
}

class SplitTxnCall final : public rpc::ClientCall {
 public:
  SplitTxnCall(rpc::CallTarget& target, rpc::CallOptions options, rpc::ClientHandler& handler)
      : target_(target), options_(std::move(options)), handler_(handler) {
    if (options_.peer != nullptr) options_.peer = &peer_.emplace(*options_.peer);
  }

  void send(std::string_view message) override {
    if (!rpc::parse_message(message, request_).ok() || !has_only_ranges(request_)) {
      whole_ = target_.start(kTxn.path, options_, handler_);
      return whole_->send(message);
    }
    response_.set_succeeded(true);
    for (int i = 0; i < request_.success_size(); ++i) {
      response_.add_responses();
      read(i);
    }
  }
  bool can_send() const override { return !whole_ || whole_->can_send(); }
  void half_close() override {
    if (whole_) whole_->half_close();
  }
  void want_message() override {
    if (whole_) whole_->want_message();
  }

 private:
  void read(int index) {
    ++unanswered_;
    reads_.push_back(call(target_, kRange, options_, request_.success(index).request_range(),
                          [this, index](const rpc::CallResult& result, const auto& range) {
                            if (!result.status.ok()) return fail(result);
                            on_range(index, range);
                          }));
  }

  void on_range(int index, const etcdserverpb::RangeResponse& range) {
    *response_.mutable_responses(index)->mutable_response_range() = range;
    if (!aligning_ && range.header().revision() >= response_.header().revision()) {
      *response_.mutable_header() = range.header();
    }
    if (--unanswered_ == 0 && !std::exchange(aligning_, true)) align_revisions();
    if (unanswered_ > 0) return;
    for (etcdserverpb::ResponseOp& each : *response_.mutable_responses()) {
      *each.mutable_response_range()->mutable_header() = response_.header();
    }
    const env::Lifetime::Observer self = lifetime_.observe();
    handler_.on_message(rpc::serialize_message(response_));
    if (!self.expired()) handler_.on_finish({Status(), {}, rpc::Executed::kYes});
  }

  void align_revisions() {
    const int64_t newest = response_.header().revision();
    for (int i = 0; i < request_.success_size(); ++i) {
      etcdserverpb::RangeRequest& range = *request_.mutable_success(i)->mutable_request_range();
      const int64_t seen = response_.responses(i).response_range().header().revision();
      if (range.revision() > 0 || seen == newest) continue;
      range.set_revision(newest);
      range.set_serializable(false);  // a member that lags does not have the revision yet
      read(i);
    }
  }

  void fail(rpc::CallResult result) {
    // The caller has not asked for the revision that was compacted meanwhile.
    if (aligning_ && result.status.code() == StatusCode::kOutOfRange) {
      result.status = unavailable(result.status.message());
    }
    reads_.clear();
    handler_.on_finish(result);
  }

  rpc::CallTarget& target_;
  rpc::CallOptions options_;
  std::optional<env::PeerInfo> peer_;
  rpc::ClientHandler& handler_;
  std::unique_ptr<rpc::ClientCall> whole_;  // if the Txn is not split
  etcdserverpb::TxnRequest request_;
  etcdserverpb::TxnResponse response_;
  std::vector<std::unique_ptr<rpc::ClientCall>> reads_;
  size_t unanswered_ = 0;
  bool aligning_ = false;  // every range has been answered once
  env::Lifetime lifetime_;
};

}  // namespace

std::unique_ptr<rpc::ClientCall> TxnSplitter::start(std::string_view path,
                                                    const rpc::CallOptions& options,
                                                    rpc::ClientHandler& handler) {
  if (path != kTxn.path || withstands_txn_reads_()) return target_.start(path, options, handler);
  return std::make_unique<SplitTxnCall>(target_, options, handler);
}

}  // namespace gatehouse::client
