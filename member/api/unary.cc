#include "member/api/unary.h"

#include "member/api/response_cost.h"

namespace gatehouse::api {

bool Unary::wait_for_memory(size_t cost, UniqueFunction<void()> resume) {
  if (memory_ != nullptr || !needs_reservation(context_, cost)) return false;
  auto reservation = context_.limits.responses.budget->reserve(requester_of(call_, caller_), cost,
                                                               call_.executor(), std::move(resume));
  if (reservation.ok()) {
    memory_ = *std::move(reservation);
  } else {
    fail(reservation.status());
  }
  return true;
}

void Unary::answer_kv(int64_t revision, std::string&& fields) {
  const size_t bytes = fields.size();
  if (bytes <= rpc::kMaxWholeMessageBytes) return answer(revision, fields);
  auto buffer = rpc::share_response(std::move(fields));
  stream(revision, std::make_unique<rpc::BufferSource>(std::move(buffer)), bytes);
}

void Unary::stream(int64_t revision, std::unique_ptr<rpc::ResponseSource> fields,
                   size_t held_bytes) {
  if (memory_ != nullptr) memory_->resize(held_bytes);
  rpc::ResponseWriter::Response response{{}, std::move(fields), std::move(memory_)};
  context_.header.append(response.head, revision);
  response_bytes_ = response.head.size() + response.source->size();
  writer_ = std::make_unique<rpc::ResponseWriter>(call_, context_.limits.responses.stall_timeout_ms,
                                                  std::move(response),
                                                  [this](const Status& status) { finish(status); });
  writer_->write();
}

}  // namespace gatehouse::api
