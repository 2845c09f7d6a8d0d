#include "proxy/api/write.h"

#include <algorithm>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "common/base/buffers.h"
#include "common/codec/proto_fields.h"
#include "etcd/fields.h"
#include "etcd/gateway/peer.h"
#include "etcd/response_header.h"
#include "proxy/api/authorizer.h"
#include "proxy/api/member_call.h"

namespace gatehouse::proxy::api {

namespace {

using mirror::KeyRange;

KeyRange written_range(std::string_view request, bool deletes) {
  KeyRange written;
  codec::ProtoFields fields(request);
  while (fields.next()) {
    // The same number in both requests.
    if (fields.number() == etcd::fields::DeleteRangeRequest::kKey) written.key = fields.bytes();
    if (fields.number() == etcd::fields::DeleteRangeRequest::kRangeEnd && deletes) {
      written.end = fields.bytes();
    }
  }
  return written;
}

std::string_view rpc_of(uint32_t operation) {
  switch (operation) {
    case etcd::fields::RequestOp::kRequestPut:
      return "Put";
    case etcd::fields::RequestOp::kRequestDeleteRange:
      return "DeleteRange";
    case etcd::fields::RequestOp::kRequestTxn:
      return "Txn";
    default:
      return "";
  }
}

class Write final : public rpc::ServerHandler {
 public:
  Write(rpc::ServerCall& call, std::string_view path, upstream::Upstream& upstream,
        mirror::Reader& reader, UpstreamLimits limits)
      : call_(call), path_(path), upstream_(upstream), reader_(reader), limits_(limits) {}

  void on_message(std::string_view message) override { request_.assign(message); }

  void on_half_close() override {
    const Status size = rpc::check_send_size(request_.size(), limits_.max_send_bytes);
    if (!size.ok()) return call_.finish(size);
    const std::string_view name = call_.method().name;
    if (name == "Compact") {
      codec::ProtoFields fields(request_);
      while (fields.next()) {
        if (fields.number() == etcd::fields::CompactionRequest::kRevision)
          compacts_ = fields.int64();
      }
    }
    mirrors_ = reader_.shared_list();
    if (!mirrors_->empty()) {
      const WrittenRanges written(name, request_);
      anonymous_write_ = written.any() && !has_credentials(call_.metadata());
      for (const auto& mirror : *mirrors_) {
        if (written.overlap(mirror->range())) changes_.push_back(mirror.get());
      }
    }
    MemberCall::Large large;
    if (name != "Compact")
      large = [this](const MemberCall::Answer& first, size_t) { relay(first); };
    member_call_ = std::make_unique<MemberCall>(
        upstream_, path_, upstream::Repeat::kNever, onward_options(call_, limits_), request_,
        [this](const MemberCall::Answer& answer) { on_answer(answer); }, std::move(large));
    free_buffer(request_);
  }

  void on_can_send() override {
    if (member_call_) member_call_->on_client_can_send();
  }
  Status too_late() const override { return timed_out(); }
  void on_cancel(const Status&) override { member_call_.reset(); }

 private:
  void on_answer(const MemberCall::Answer& answer) {
    const rpc::CallResult& result = answer.result;
    if (failed_at_deadline(call_, result.status)) return;
    if (result.status.code() == StatusCode::kDeadlineExceeded) return call_.finish(timed_out());
    if (!answer.initial.empty()) call_.send_initial_metadata(answer.initial);
    if (result.status.ok()) {
      note_written(answer.response);
      call_.send(answer.response);
    }
    call_.finish(result.status, result.trailing);
  }

  void relay(const MemberCall::Answer& first) {
    if (!first.initial.empty()) call_.send_initial_metadata(first.initial);
    note_written(first.response);
    member_call_->relay_to(call_);
  }

  void note_written(std::string_view response) {
    const int64_t revision = etcd::header_revision(response);
    const uint64_t now_ms = reader_.executor().now_ms();
    for (const auto& mirror : changes_) {
      if (anonymous_write_) mirror->store.note_anonymous_access(revision);
      mirror->note_write(revision, now_ms);
    }
    // A mirror that was made meanwhile may have been listed before the write.
    if (!reader_.mirrors().is_current(*mirrors_)) {
      const std::shared_ptr<const mirror::MirrorList> current = reader_.mirrors().list();
      for (const auto& mirror : *current) {
        if (!mirrors_->has(*mirror)) mirror->note_write(revision, now_ms);
      }
    }
    if (compacts_ != 0) reader_.mirrors().compact(compacts_);
    reader_.raise_floor(gateway::session_of(call_.peer()), revision);
  }

  rpc::ServerCall& call_;
  const std::string_view path_;
  upstream::Upstream& upstream_;
  mirror::Reader& reader_;
  const UpstreamLimits limits_;
  std::string request_;
  int64_t compacts_ = 0;
  bool anonymous_write_ = false;  // its success shows that authentication is disabled
  std::shared_ptr<const mirror::MirrorList> mirrors_;  // when the request was sent
  std::vector<mirror::Mirror*> changes_;
  std::unique_ptr<MemberCall> member_call_;
};

}  // namespace

void WrittenRanges::add(std::string_view rpc_name, std::string_view request, int depth) {
  // These bound the stack, and the work per mirror.
  constexpr int kMaxDepth = 32;
  constexpr size_t kMaxRanges = 1024;
  all_ = all_ || depth > kMaxDepth || ranges_.size() >= kMaxRanges;
  if (all_) return;
  if (rpc_name == "Put") ranges_.push_back(written_range(request, false));
  if (rpc_name == "DeleteRange") ranges_.push_back(written_range(request, true));
  if (rpc_name != "Txn") return;
  codec::ProtoFields fields(request);
  while (fields.next()) {
    const uint32_t number = fields.number();
    const bool branch = number == etcd::fields::TxnRequest::kSuccess ||
                        number == etcd::fields::TxnRequest::kFailure;
    if (!branch) continue;
    codec::ProtoFields operation(fields.bytes());
    while (operation.next()) add(rpc_of(operation.number()), operation.bytes(), depth + 1);
  }
}

bool WrittenRanges::overlap(const KeyRange& range) const {
  return all_ || std::ranges::any_of(ranges_, [&](const KeyRange& written) {
           return written.contains(range.key) || range.contains(written.key);
         });
}

rpc::Server::HandlerFactory write_factory(const Rpc& rpc, upstream::Upstream& upstream,
                                          mirror::Reader& reader, UpstreamLimits limits) {
  const rpc::Method method{std::string(rpc.service), std::string(rpc.name), rpc.kind};
  return [&upstream, &reader, limits, path = method.path()](rpc::ServerCall& call) {
    return std::make_unique<Write>(call, path, upstream, reader, limits);
  };
}

Observer floor_raiser(mirror::Reader& reader, bool keys) {
  return [&reader, keys](const rpc::ServerCall& call, std::string_view response) {
    const int64_t revision = etcd::header_revision(response);
    if (keys) {
      const uint64_t now_ms = reader.executor().now_ms();
      const std::shared_ptr<const mirror::MirrorList> current = reader.mirrors().list();
      for (const auto& mirror : *current) mirror->note_write(revision, now_ms);
    }
    reader.raise_floor(gateway::session_of(call.peer()), revision);
  };
}

}  // namespace gatehouse::proxy::api
