#include "proxy/mirror/revision_question.h"

#include <utility>

#include "common/codec/proto_fields.h"
#include "etcd/client/methods.h"
#include "etcd/client/requests.h"
#include "etcd/client/watch_reader.h"
#include "etcd/fields.h"

namespace gatehouse::mirror {

std::string revision_request(std::string_view key, int64_t revision) {
  std::string request;
  codec::append_bytes_field(request, etcd::fields::RangeRequest::kKey, key);
  if (revision != 0)
    codec::append_int64_field(request, etcd::fields::RangeRequest::kRevision, revision);
  codec::append_bool_field(request, etcd::fields::RangeRequest::kCountOnly, true);
  return request;
}

bool is_compacted(const Status& status) {
  return status.code() == StatusCode::kOutOfRange &&
         status.message().find("has been compacted") != std::string::npos;
}

RevisionQuestion::RevisionQuestion(upstream::Upstream& upstream, Caller caller, int64_t oldest,
                                   Compacted compacted, rpc::UnaryDone done)
    : upstream_(upstream),
      caller_(std::move(caller)),
      compacted_(std::move(compacted)),
      done_(std::move(done)) {
  ask(oldest);
}

void RevisionQuestion::ask(int64_t revision) {
  silence_timer_.cancel();
  rpc::CallOptions options;
  options.deadline_ms = upstream_.executor().now_ms() + kTimeoutMs;
  call_ = caller_.call(upstream_, client::kRange.path, std::move(options),
                       revision_request(caller_.key, revision),
                       [this, revision](const rpc::CallResult& result, std::string_view response) {
                         on_answer(revision, result, response);
                       });
}

void RevisionQuestion::on_answer(int64_t revision, const rpc::CallResult& result,
                                 std::string_view response) {
  if (revision != 0 && is_compacted(result.status)) return look_for_compaction(revision);
  // A revision yet to come: of a cluster that was put back.
  if (revision != 0 && result.status.code() == StatusCode::kOutOfRange) return ask(0);
  rpc::UnaryDone done = std::move(done_);
  done(result, response);
}

void RevisionQuestion::look_for_compaction(int64_t from) {
  rpc::CallOptions options;
  options.deadline_ms = upstream_.executor().now_ms() + kTimeoutMs;
  call_ = caller_.open_watch(upstream_, {.repeat = upstream::Repeat::kUntilAnswered},
                             std::move(options), *this);
  call_->send(client::encode_watch({caller_.key, {}}, {.start_revision = from}));
}

void RevisionQuestion::on_message(std::string_view response) {
  client::WatchReader reader(response.size());
  const bool created = reader.feed(response) && reader.summary().created;
  const int64_t compact_revision = reader.summary().compact_revision;
  if (compact_revision == 0 && created) {
    silence_timer_.arm(kCompactionWaitMs);
    return call_->want_message();
  }
  if (compact_revision != 0) compacted_(compact_revision);
  ask(0);
}

void RevisionQuestion::on_finish(const rpc::CallResult&) { ask(0); }

}  // namespace gatehouse::mirror
