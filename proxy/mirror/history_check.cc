#include "proxy/mirror/history_check.h"

#include <utility>

#include "common/codec/proto_fields.h"
#include "etcd/fields.h"
#include "proxy/mirror/revision_question.h"

namespace gatehouse::mirror {

etcd::ResponseHeader header_of(std::string_view response) {
  codec::ProtoFields fields(response);
  while (fields.next()) {
    if (fields.number() == etcd::fields::RangeResponse::kHeader) {
      return etcd::parse_header(fields.bytes());
    }
  }
  return {};
}

bool Position::contradicted_by(std::string_view response) const {
  const etcd::ResponseHeader header = header_of(response);
  return header.revision < revision || (header.cluster_id != 0 && header.cluster_id != cluster_id);
}

HistoryCheck::HistoryCheck(upstream::Upstream& upstream, std::string key, Position position,
                           uint64_t verified_connection, Done done)
    : upstream_(upstream),
      key_(std::move(key)),
      position_(position),
      verified_connection_(verified_connection),
      done_(std::move(done)) {
  read(Step::kOld);
}

void HistoryCheck::read(Step step) {
  upstream::CallKind kind{.repeat = upstream::Repeat::kUntilAnswered, .own = true};
  if (step != Step::kAny) kind.max_connection = verified_connection_;
  upstream::Target target(upstream_, kind);
  rpc::CallOptions options;
  options.deadline_ms = upstream_.executor().now_ms() + kTimeoutMs;
  call_ = rpc::call_unary(target, kRangePath, options, revision_request(key_, 0),
                          [this, step](const rpc::CallResult& result, std::string_view response) {
                            on_response(step, result.status, response);
                          });
}

void HistoryCheck::on_response(Step step, const Status& status, std::string_view response) {
  if (status.ok() && position_.contradicted_by(response)) return finish(Outcome::kReplaced);
  switch (step) {
    case Step::kOld:
      return status.ok() ? finish(Outcome::kContinuous) : read(Step::kAny);
    case Step::kAny:
      return status.ok() ? read(Step::kOldAgain) : finish(Outcome::kUnreachable);
    case Step::kOldAgain:
      return finish(status.ok() ? Outcome::kContinuous : Outcome::kUnproven);
  }
}

void HistoryCheck::finish(Outcome outcome) {
  Done done = std::move(done_);
  done(outcome);
}

}  // namespace gatehouse::mirror
