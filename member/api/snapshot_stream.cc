#include "member/api/snapshot_stream.h"

#include <utility>
#include <vector>

#include "common/codec/proto_fields.h"
#include "common/codec/sha256.h"
#include "etcd/fields.h"
#include "member/membership/history_file.h"

namespace gatehouse::api {

namespace {

using etcd::fields::SnapshotResponse;

// Without a header, as in etcd 3.7.
std::string piece_message(uint64_t remaining, std::string_view blob, std::string_view version) {
  std::string message;
  message.reserve(blob.size() + 64);
  codec::append_uint64_field(message, SnapshotResponse::kRemainingBytes, remaining);
  codec::append_bytes_field(message, SnapshotResponse::kBlob, blob);
  codec::append_bytes_field(message, SnapshotResponse::kVersion, version);
  return message;
}

}  // namespace

struct SnapshotStream::Transfer {
  void read(backend::Backend& backend) {
    if (copy == nullptr) {
      Result<std::unique_ptr<backend::Copy>> opened = backend.copy();
      if (!opened.ok()) {
        result = opened.status();
        return;
      }
      copy = *std::move(opened);
      remaining = copy->size_bytes();
    }
    while (remaining > 0 && messages.size() < kBatchPieces) {
      if (unread.empty()) {
        const Result<std::string_view> piece = copy->next_piece();
        if (!piece.ok()) {
          result = piece.status();
          return;
        }
        unread = *piece;
      }
      std::string_view blob = unread.substr(0, kPieceBytes);
      std::string head;
      if (remaining == copy->size_bytes()) {
        head = blob;
        membership::stamp_snapshot(head, history);
        blob = head;
      }
      unread.remove_prefix(blob.size());
      remaining -= blob.size();
      sha.update(blob);
      messages.push_back(piece_message(remaining, blob, version));
    }
    if (remaining > 0) return;
    copy->count_as_snapshot();
    const codec::Sha256::Digest digest = sha.finish();
    const std::string_view bytes(reinterpret_cast<const char*>(digest.data()), digest.size());
    messages.push_back(piece_message(0, bytes, version));
    result = Status();
  }

  std::string version;
  etcd::History history;
  std::unique_ptr<backend::Copy> copy;
  std::string_view unread;  // of the copy's last piece
  uint64_t remaining = 0;
  codec::Sha256 sha;
  std::vector<std::string> messages;
  std::optional<Status> result;  // once all has been read
};

void SnapshotStream::on_half_close() {
  const Status allowed = context_.callers.check(call_, access_);
  if (!allowed.ok()) return call_.finish(allowed);
  transfer_ = std::make_shared<Transfer>();
  transfer_->version = context_.cluster.members()->version;
  transfer_->history = context_.cluster.history();
  pin_ = PinLimit::of_pages(context_);
  pin_timer_.arm(PinLimit::kCheckMs);
  read_batch();
}

void SnapshotStream::read_batch() {
  if (transfer_ == nullptr || std::exchange(reading_, true)) return;
  const std::weak_ptr<Transfer> weak = transfer_;
  context_.background.run(
      context_.lane.executor(),
      [weak, &backend = context_.backend] {
        if (const auto transfer = weak.lock()) transfer->read(backend);
      },
      [weak, this] {
        if (!weak.expired()) send_batch();
      });
}

void SnapshotStream::send_batch() {
  reading_ = false;
  for (const std::string& message : std::exchange(transfer_->messages, {})) call_.send(message);
  if (transfer_->result) return finish(Status(*transfer_->result));
  if (call_.can_send()) read_batch();
}

void SnapshotStream::check_pin() {
  const Status status = pin_->check();
  status.ok() ? pin_timer_.arm(PinLimit::kCheckMs) : finish(status);
}

void SnapshotStream::finish(const Status& status) {
  abandon();
  call_.finish(status);
}

void SnapshotStream::abandon() {
  pin_timer_.cancel();
  transfer_.reset();
}

}  // namespace gatehouse::api
