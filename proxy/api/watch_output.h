// WatchOutput: the sending side of a client's watch stream, which mirrors and a member share.
//
// A large response is sent in parts or fragments, at the client's pace. Nothing may come between
// them: parts form one message, and clients append whatever follows a fragment to it. Meanwhile
// events wait at their source, and the proxy's own short responses wait here.
//
// Thread: the call's.
#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/unique_function.h"
#include "common/env/executor.h"
#include "common/rpc/server.h"
#include "proxy/mirror/large_response.h"

namespace gatehouse::proxy::api {

class WatchOutput {
 public:
  // `on_free` is called in a later turn after a large response has ended.
  WatchOutput(rpc::ServerCall& call, UniqueFunction<void()> on_free);

  // Ignored once something has been sent.
  void send_initial_metadata(rpc::Metadata metadata);
  // Call it from ServerHandler::on_can_send().
  void resume();
  // A response that is cut off ends the stream with Unavailable, so that the client resumes.
  void finish(const Status& status, const rpc::Metadata& trailing);

  // --- The proxy's own responses.
  bool can_send() const { return !busy() && call_.can_send(); }
  void send(std::string_view response);
  // Requires can_send().
  void send_large(std::unique_ptr<mirror::LargeResponse> response);
  bool sending_large() const { return large_ != nullptr; }

  // --- A member's responses, while !sending_large(). `fragment`: another message continues it.
  void relay(std::string_view response, bool fragment = false);
  void relay_part(std::string&& bytes, size_t remaining, bool fragment);

 private:
  bool busy() const { return sending_large() || relaying_; }
  void set_relaying(bool relaying);
  void release();

  rpc::ServerCall& call_;
  bool began_ = false;
  bool relaying_ = false;  // a member's response is incomplete
  std::unique_ptr<mirror::LargeResponse> large_;
  // At most one for each watcher and each unanswered request; no request is read meanwhile.
  std::vector<std::string> deferred_;
  env::Timer free_timer_;
};

}  // namespace gatehouse::proxy::api
