#include "proxy/api/watch_output.h"

#include <utility>

#include "common/base/check.h"
#include "etcd/history_metadata.h"
#include "etcd/usage/forwarded.h"

namespace gatehouse::proxy::api {

WatchOutput::WatchOutput(rpc::ServerCall& call, UniqueFunction<void()> on_free)
    : call_(call), free_timer_(call.executor(), std::move(on_free)) {}

void WatchOutput::send_initial_metadata(rpc::Metadata metadata) {
  if (std::exchange(began_, true)) return;
  if (rpc::find(call_.metadata(), usage::kPurpose)) {
    metadata.emplace_back(etcd::kThroughProxyKey, "true");
  }
  if (!metadata.empty()) call_.send_initial_metadata(metadata);
}

void WatchOutput::finish(const Status& status, const rpc::Metadata& trailing) {
  call_.finish(busy() ? unavailable(status.message()) : status, trailing);
}

void WatchOutput::send(std::string_view response) {
  send_initial_metadata({});
  if (!busy()) return call_.send(response);
  deferred_.emplace_back(response);
}

void WatchOutput::send_large(std::unique_ptr<mirror::LargeResponse> response) {
  CHECK(!busy());
  large_ = std::move(response);
  resume();
}

void WatchOutput::resume() {
  while (sending_large() && call_.can_send()) {
    mirror::LargeResponse::Part part = large_->next_part();
    call_.send_part(std::move(part.bytes), part.remaining);
    if (!large_->done()) continue;
    large_.reset();
    release();
  }
}

void WatchOutput::relay(std::string_view response, bool fragment) {
  CHECK(!sending_large());
  send_initial_metadata({});
  call_.send(response);
  set_relaying(fragment);
}

void WatchOutput::relay_part(std::string&& bytes, size_t remaining, bool fragment) {
  CHECK(!sending_large());
  call_.send_part(std::move(bytes), remaining);
  set_relaying(fragment || remaining > 0);
}

void WatchOutput::set_relaying(bool relaying) {
  if (std::exchange(relaying_, relaying) && !relaying) release();
}

void WatchOutput::release() {
  for (const std::string& response : std::exchange(deferred_, {})) call_.send(response);
  free_timer_.arm(0);
}

}  // namespace gatehouse::proxy::api
