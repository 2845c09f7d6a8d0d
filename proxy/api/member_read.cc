#include "proxy/api/member_read.h"

#include <string>
#include <utility>

#include "common/base/check.h"
#include "common/codec/proto_fields.h"
#include "etcd/access/source_headers.h"
#include "etcd/fields.h"
#include "etcd/gateway/peer.h"
#include "etcd/response_header.h"
#include "etcd/usage/forwarded.h"

namespace gatehouse::proxy::api {
namespace {

bool has_more(std::string_view response) {
  for (codec::ProtoFields field(response); field.next();) {
    if (field.number() == etcd::fields::RangeResponse::kMore) return field.boolean();
  }
  return false;
}

}  // namespace

MemberRead::MemberRead(const Read& read, Owner& owner, const mirror::Decision& decision,
                       bool bypass)
    : read_(read), owner_(owner), decision_(decision), bypass_(bypass) {
  if (decision.action != mirror::Action::kShare) {
    forward();
    return;
  }
  CHECK(read.get_subject.has_value());
  const size_t bytes = read.sizes.expected(*read.get_subject).value_or(0) + read.request.size();
  read.questions.ask(read.call.metadata(), {.request = read.request, .bytes = bytes}, *this);
}

MemberRead::~MemberRead() {
  read_.questions.cancel(*this);
  read_.misses.cancel(*this);
}

void MemberRead::on_can_send() {
  if (writer_) writer_->write();
  if (relayed_) relayed_->on_client_can_send();
}

void MemberRead::on_answered(const upstream::Answer& answer) {
  if (!answer.status.ok()) return forward();
  count(/*joined=*/true);
  thread_local std::string response;
  response.clear();
  etcd::append_header(response, answer.header);
  response += answer.fields;
  begin_response(answer.header.revision, response.size(), /*truncated=*/false);
  owner_.hand_on(response);
  read_.call.finish(Status());
}

void MemberRead::forward() {
  const rpc::ServerCall& call = read_.call;
  const bool may_join = read_.query.serializable && !read_.max_age_ms && !decision_.linearize;
  count(read_.misses.ask(usage::forwarded_metadata(call.metadata(), call.peer().address),
                         read_.request_for(decision_), may_join, *this));
}

void MemberRead::count(bool joined) {
  joined_ = joined;
  if (!read_.counted) return;
  const mirror::Metrics& metrics = read_.reader.metrics();
  const metrics::Counter& single = bypass_ ? metrics.bypass : metrics.miss;
  (joined ? metrics.joined : single).add();
  metrics.cache_misses.add();
}

void MemberRead::on_answer(const rpc::CallResult& result, std::string_view response) {
  read_.questions.cancel(*this);
  const Status& status = result.status;
  const int64_t revision = etcd::header_revision(response);
  if (decision_.revocable) {
    if (status.code() == StatusCode::kUnavailable) return owner_.on_revoked(/*available=*/false);
    if (status.ok() && revision < decision_.revision && !decision_.linearize &&
        read_.reader.member_answers()) {
      return owner_.on_revoked(/*available=*/true);
    }
  }
  if (status.ok()) {
    begin_response(revision, response.size(), read_.query.limit > 0 && has_more(response));
    owner_.hand_on(response);
  } else {
    if (read_.get_subject && mirror::is_denial(status)) {
      read_.sizes.note_refusal(*read_.get_subject, read_.now_ms());
    }
    if (!initial_.empty()) read_.call.send_initial_metadata(initial_);
  }
  read_.call.finish(status, result.trailing);
}

void MemberRead::on_relay(std::unique_ptr<MemberCall>&& call, std::string_view first_part) {
  read_.questions.cancel(*this);
  begin_response(etcd::header_revision(first_part), call->size(), read_.query.limit > 0);
  relayed_ = std::move(call);
  relayed_->relay_to(read_.call);
}

void MemberRead::on_shared(const Misses::SharedResponse& response) {
  read_.questions.cancel(*this);
  begin_response(etcd::header_revision(*response.bytes), response.bytes->size(),
                 read_.query.limit > 0);
  writer_ = std::make_unique<rpc::ResponseWriter>(
      read_.call,
      rpc::ResponseWriter::Response{
          {}, std::make_unique<rpc::BufferSource>(response.bytes), response.memory},
      [this, trailing = response.trailing](const Status& status) {
        read_.call.finish(status, trailing);
      });
  writer_->write();
}

void MemberRead::begin_response(int64_t revision, size_t size, bool truncated) {
  if (read_.max_age_ms) initial_.emplace_back("x-gatehouse-source", "member");
  if (gateway::is_rest(read_.call.peer())) initial_.emplace_back(etcd::kCacheHeader, "miss");
  if (!initial_.empty()) read_.call.send_initial_metadata(initial_);
  read_.raise_floor(revision);
  read_.note_demand(size, truncated);
  if (joined_) read_.count_served(size);
  if (read_.get_subject) read_.sizes.note_answer(*read_.get_subject, size, read_.now_ms());
  mirror::Mirror* const mirror = read_.find_mirror();
  if (mirror == nullptr) return;
  if (!has_credentials(read_.call.metadata())) mirror->store.note_anonymous_access(revision);
  // After a restore, the client's next serializable read must not return the former data.
  if (!read_.query.serializable || decision_.linearize) mirror->note_quorum(read_.now_ms());
}

}  // namespace gatehouse::proxy::api
