#include "member/replica/lease_renewal.h"

#include <optional>
#include <string>
#include <utility>

#include "proto/rpc.pb.h"

namespace gatehouse::replica {

bool renewable_now(const Progress& progress, const lease::Lessor& lessor, lease::LeaseId id) {
  return !progress.is_leader || progress.caught_up() || (progress.lagging && lessor.exists(id));
}

void await_renewable(Lane& lane, const lease::Lessor& lessor, lease::LeaseId id,
                     Lane::ReadDone done) {
  const auto renewable = [&progress = lane.progress(), &lessor, id] {
    return renewable_now(progress, lessor, id) ? std::optional(Status()) : std::nullopt;
  };
  lane.read_index(lane.interruptible(renewable, std::move(done)));
}

void clear_checkpoint(Lane& lane, lease::LeaseId id, Lane::ReadDone done) {
  etcdserverpb::LeaseCheckpointRequest message;
  message.add_checkpoints()->set_id(id);
  const std::string body = message.SerializeAsString();
  apply::Request request;
  request.kind = apply::Kind::kLeaseCheckpoint;
  request.body = body;
  const auto deposed = [&progress = lane.progress()]() -> std::optional<Status> {
    if (progress.is_leader) return std::nullopt;
    return Status(StatusCode::kAborted, "not the leader");
  };
  lane.propose(request, [finish = lane.interruptible(deposed, std::move(done))](
                            const apply::Outcome& outcome) mutable { finish(outcome.status); });
}

}  // namespace gatehouse::replica
