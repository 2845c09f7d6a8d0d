// MemberCall: a unary call on a member whose answer is handed on to clients: unlike rpc::call_unary()
// it keeps the metadata that came before the message.
//
// Thread: the upstream's loop.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "common/base/unique_function.h"
#include "common/rpc/client.h"
#include "proxy/api/relay.h"
#include "proxy/upstream/upstream.h"

namespace gatehouse::proxy::api {

class MemberCall final : private rpc::ClientHandler {
 public:
  struct Answer {
    rpc::Metadata initial;
    rpc::CallResult result;
    std::string response;  // empty unless the status is OK
  };
  // Once, from a later turn, unless the call is destroyed before. It may be destroyed there.
  using Done = UniqueFunction<void(Answer& answer)>;
  // A large KV response of `size` bytes has begun, and `first` holds its first part. It is
  // collected for Done unless this calls relay_to(). Must not destroy the call.
  using Large = UniqueFunction<void(const Answer& first, size_t size)>;

  // `path` outlives it.
  MemberCall(upstream::Upstream& upstream, std::string_view path, upstream::Repeat repeat,
             rpc::CallOptions options, std::string_view request, Done done, Large large = {});

  // Of a large response.
  size_t size() const { return size_; }
  // Before relay_to(). Lets the relay resume the response if it breaks.
  void allow_resume(Relay::RangeCall range) { range_ = std::move(range); }
  // From Large only. Sends the response to `client` and finishes that call; Done is not called.
  void relay_to(rpc::ServerCall& client);
  // The client's handler forwards this.
  void on_client_can_send() {
    if (relay_) relay_->on_can_send();
  }

 private:
  void on_initial_metadata(const rpc::Metadata& metadata) override { answer_.initial = metadata; }
  void on_message(std::string_view message) override;
  bool accepts_parts() const override { return static_cast<bool>(large_); }
  void on_part(std::string_view bytes, size_t remaining) override;
  void on_finish(const rpc::CallResult& result) override;

  Done done_;
  Large large_;
  size_t size_ = 0;               // of a response in parts
  std::unique_ptr<Relay> relay_;  // takes over call_
  std::optional<Relay::RangeCall> range_;
  Answer answer_;
  std::unique_ptr<rpc::ClientCall> call_;
};

}  // namespace gatehouse::proxy::api
