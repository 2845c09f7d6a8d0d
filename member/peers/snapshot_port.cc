#include "member/peers/snapshot_port.h"

#include <utility>

#include "member/replica/shared_rows.h"
#include "member/replica/snapshot_transfer.h"

namespace gatehouse::member {

void SnapshotPort::open(raft::Message message,
                        UniqueFunction<void(Result<transport::OutgoingSnapshot>)> ready) {
  struct Work {
    raft::Message message;
    UniqueFunction<void(Result<transport::OutgoingSnapshot>)> ready;
    Result<replica::OutgoingSnapshot> taken = internal_error("no snapshot was taken");
  };
  const auto work = std::make_shared<Work>();
  work->message = std::move(message);
  work->ready = std::move(ready);
  background_.run(
      executor_, [work, &backend = backend_] { work->taken = replica::take_snapshot(backend); },
      [work, &executor = executor_] {
        if (!work->taken.ok()) return work->ready(work->taken.status());
        transport::OutgoingSnapshot out;
        out.message = std::move(work->message);
        out.message.snapshot = std::move(work->taken->snapshot);
        out.database = transport::read_on_thread(
            executor,
            [copy = std::move(work->taken->database)]() -> transport::SnapshotSource::Piece {
              const Result<std::string_view> piece = copy->next_piece();
              GATEHOUSE_RETURN_IF_ERROR(piece.status());
              return std::string(*piece);
            });
        work->ready(std::move(out));
      });
}

Result<std::unique_ptr<transport::SnapshotSink>> SnapshotPort::accept(
    const raft::Message& message, int64_t revision, std::function<void()> on_fork) {
  const uint64_t index = message.snapshot->index;
  std::erase_if(coming_, [](const auto& each) { return each.second.expired(); });
  if (coming_.contains(index)) {
    return Status(StatusCode::kFailedPrecondition, "this snapshot is already being received");
  }
  auto incoming =
      replica::IncomingSnapshot::begin(files_, directory_, entropy_, message.snapshot);
  if (!incoming.ok()) return incoming.status();
  (*incoming)->set_check([this, revision,
                          on_fork = std::move(on_fork)](const backend::Reader& rows) {
    const int64_t differing = replica::find_differing_revision(*backend_.read(), revision, rows);
    if (differing == 0) return Status();
    executor_.post([on_fork] { on_fork(); });
    return Status(
        StatusCode::kFailedPrecondition,
        "the snapshot would overwrite a different write at revision " + std::to_string(differing));
  });
  auto token = std::make_shared<int>();
  coming_[index] = token;
  return transport::write_on_thread(
      executor_, [token = std::move(token), incoming = std::move(*incoming),
                  &metrics = metrics_](std::string_view piece) {
        const Status taken = incoming->take(piece);
        if (piece.empty() && taken.ok()) {
          metrics.database_sync.observe(incoming->took().database_sync);
          metrics.database_save.observe(incoming->took().all);
        }
        return taken;
      });
}

}  // namespace gatehouse::member
