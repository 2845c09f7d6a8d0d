// Maintenance.Snapshot: the database as it is now, in pieces, while the member goes on; the last
// piece is the SHA-256 of all before it.
//
// A thread reads the database and waits when the client is slow; the loop sends.
#pragma once

#include <condition_variable>
#include <cstdint>
#include <deque>
#include <memory>
#include <string>

#include "common/base/mutex.h"
#include "common/rpc/server.h"
#include "common/rpc/stall_timer.h"
#include "member/api/context.h"

namespace gatehouse::api {

class SnapshotStream final : public rpc::ServerHandler {
 public:
  static constexpr size_t kPieceBytes = 32 * 1024;
  static constexpr size_t kMaxPieces = 32;  // read ahead of the client

  SnapshotStream(rpc::ServerCall& call, Context& context) : call_(call), context_(context) {}
  ~SnapshotStream() override { abandon(); }

  void require(Access access) { access_ = access; }

  void on_message(std::string_view) override {}
  void on_half_close() override;
  void on_can_send() override {
    stall_.unblocked();
    send_pieces();
  }
  void on_cancel(const Status&) override { abandon(); }

 private:
  // Between the two threads; outlives both.
  struct Pipe {
    Mutex mutex;
    std::condition_variable room;
    std::deque<std::string> pieces GUARDED_BY(mutex);  // whole SnapshotResponse messages
    bool told GUARDED_BY(mutex) = false;               // the loop will look
    bool abandoned GUARDED_BY(mutex) = false;          // set by the loop
  };

  void send_pieces();
  void finish(const Status& status);
  void abandon();

  rpc::ServerCall& call_;
  Context& context_;
  Access access_ = Access::kAdmin;
  std::shared_ptr<Pipe> pipe_;
  std::shared_ptr<Status> result_;  // once the thread is done
  // A snapshot keeps its pages from reuse. It is often piped to slow storage, so it gets more time.
  rpc::StallTimer stall_{call_.executor(), 10 * context_.limits.responses.stall_timeout_ms,
                         [this](const Status& why) { finish(why); }};
};

}  // namespace gatehouse::api
