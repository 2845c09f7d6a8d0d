#include "proxy/upstream/status_probe.h"

#include <utility>

#include "common/codec/proto_fields.h"
#include "etcd/client/methods.h"
#include "etcd/client/requests.h"
#include "etcd/history.h"
#include "etcd/history_metadata.h"
#include "proto/rpc.pb.h"

namespace gatehouse::upstream {
namespace {

// A load balancer answers Unavailable on behalf of a member that it cannot reach.
bool member_answered(const rpc::CallResult& result) {
  return result.executed == rpc::Executed::kYes &&
         result.status.code() != StatusCode::kUnavailable &&
         result.status.code() != StatusCode::kDeadlineExceeded;
}

etcd::ResponseHeader leading_header(std::string_view response) {
  codec::ProtoFields fields(response);
  const bool found = fields.next() && fields.is_bytes() &&
                     fields.number() == etcdserverpb::StatusResponse::kHeaderFieldNumber;
  return found ? etcd::parse_header(fields.bytes()) : etcd::ResponseHeader();
}

bool reports_history(const rpc::Metadata& metadata) {
  const auto history = etcd::decode_history(rpc::find(metadata, etcd::kHistoryKey).value_or(""));
  return history && history->known();
}

}  // namespace

void StatusProbe::send(rpc::CallTarget& target, rpc::CallOptions options, bool needs_ids,
                       Done done) {
  cancel();
  answer_ = {};
  done_ = std::move(done);
  options.metadata.emplace_back(etcd::kAskHistoryKey, "true");
  status_ = rpc::call_unary(
      target, client::kStatus.path, options, /*request=*/"",
      [this, &target, needs_ids, deadline_ms = options.deadline_ms](const rpc::CallResult& result,
                                                                    std::string_view response) {
        answer_.result = result;
        answer_.response = response;
        answer_.header = leading_header(response);
        const bool answered = member_answered(result);
        if (!needs_ids || !answered || result.status.ok()) return finish(answered);
        start_watch(target, {.deadline_ms = deadline_ms});
      },
      [this](const rpc::Metadata& initial) { answer_.metadata = initial; });
}

void StatusProbe::cancel() {
  status_.reset();
  watch_.reset();
}

void StatusProbe::start_watch(rpc::CallTarget& target, const rpc::CallOptions& options) {
  constexpr std::string_view kKey = "gatehouse-proxy-probe";
  watch_ = target.start(client::kWatch.path, options, *this);
  watch_->send(client::encode_watch({kKey, kKey}));
}

void StatusProbe::on_message(std::string_view message) {
  answer_.header = leading_header(message);
  finish(/*answered=*/true);
}

void StatusProbe::on_finish(const rpc::CallResult& result) { finish(member_answered(result)); }

void StatusProbe::finish(bool answered) {
  watch_.reset();
  answer_.conclusive = answered || (answer_.metadata && reports_history(*answer_.metadata));
  std::exchange(done_, nullptr)(answer_);
}

}  // namespace gatehouse::upstream
