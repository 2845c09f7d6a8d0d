#include "etcd/v2keys/poll.h"

#include <string>

#include "etcd/v2keys/service.h"

namespace gatehouse::v2keys {

Poll::~Poll() { service_.feeds().leave(*this); }

void Poll::begin(const Response& response, const rpc::CallOptions& watch) {
  response_ = response;
  response_.index = service_.feeds().join(*this, *response.wait_from, response.index, watch);
  if (!response.wait_is_late) send_head();
}

void Poll::send_head() {
  const web::Answer answer = service_.answer_of(response_);
  http::Headers headers;
  service_.cors().add_to(headers, stream_.request());
  headers.add("content-type", answer.content_type);
  for (const auto field : answer.headers) headers.add(field.name, field.value);
  headers.add("x-accel-buffering", "no");  // a live stream: neither buffered nor compressed
  stream_.send_head(answer.status, headers);
  head_sent_ = true;
}

void Poll::on_event(std::string_view line) {
  if (!head_sent_) send_head();
  if (stream_.unsent() > kMaxUnsentBytes) {
    service_.feeds().leave(*this);
    return stream_.abort(http::ErrorCode::kEnhanceYourCalm);
  }
  stream_.send_body(line);
  if (streams_) return;
  service_.feeds().leave(*this);
  stream_.send_end();
}

void Poll::on_feed_end(int64_t compacted) {
  // Clients take an answer without an event for a wait that took too long, and ask again.
  if (head_sent_) return stream_.send_end();
  const std::string cause = "the requested history has been cleared [" +
                            std::to_string(compacted + 1) + "/" +
                            std::to_string(*response_.wait_from) + "]";
  const Error error = compacted == 0 ? Error{ErrorCode::kRaftInternal, "the watch broke off"}
                                     : Error{ErrorCode::kEventIndexCleared, cause};
  Response response = error_response(error, response_.index);
  response.cluster_id = response_.cluster_id;
  web::send(stream_, service_.answer_of(response), service_.cors());
}

}  // namespace gatehouse::v2keys
