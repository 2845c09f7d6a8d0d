// Maintenance.Snapshot: the database as it is now, in pieces, while the member goes on; the last
// piece is the SHA-256 of all before it.
//
// The background pool reads one batch whenever the client has room, so no thread waits for it.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "common/rpc/server.h"
#include "member/api/context.h"
#include "member/api/pin_limit.h"

namespace gatehouse::api {

class SnapshotStream final : public rpc::ServerHandler {
 public:
  static constexpr size_t kPieceBytes = 32 * 1024;
  static constexpr size_t kBatchPieces = 16;

  SnapshotStream(rpc::ServerCall& call, Context& context) : call_(call), context_(context) {}
  ~SnapshotStream() override { abandon(); }

  void require(Access access) { access_ = access; }

  void on_message(std::string_view) override {}
  void on_half_close() override;
  void on_can_send() override { read_batch(); }
  void on_cancel(const Status&) override { abandon(); }

 private:
  struct Transfer;

  void read_batch();
  void send_batch();
  void check_pin();
  void finish(const Status& status);
  void abandon();

  rpc::ServerCall& call_;
  Context& context_;
  Access access_ = Access::kAdmin;
  std::shared_ptr<Transfer> transfer_;
  bool reading_ = false;  // the pool has transfer_
  std::optional<PinLimit> pin_;
  env::Timer pin_timer_{call_.executor(), [this] { check_pin(); }};
};

}  // namespace gatehouse::api
