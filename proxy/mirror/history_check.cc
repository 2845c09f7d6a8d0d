#include "proxy/mirror/history_check.h"

#include <utility>

#include "common/codec/proto_fields.h"
#include "etcd/client/methods.h"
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

HistoryCheck::HistoryCheck(upstream::Upstream& upstream, Caller caller, Position position,
                           uint64_t verified_connection, Done done)
    : upstream_(upstream),
      caller_(std::move(caller)),
      position_(position),
      verified_connection_(verified_connection),
      done_(std::move(done)) {
  read(Step::kOld);
}

void HistoryCheck::read(Step step) {
  rpc::CallOptions options;
  options.max_silence_ms = kTimeoutMs;
  call_ = caller_.call(
      upstream_, client::kRange.path, std::move(options), revision_request(caller_.key, 0),
      [this, step](const rpc::CallResult& result, std::string_view response) {
        on_response(step, result.status, response);
      },
      step == Step::kAny ? upstream::kAnyConnection : verified_connection_);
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
