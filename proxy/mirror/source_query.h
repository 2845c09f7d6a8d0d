// SourceQuery: the MemberList call that confirms the Sources of mirrors. Verifiers that ask in the
// same turn share one call, which starts after all of them have asked.
//
// Thread: the upstream's loop. Destroy before the upstream.
#pragma once

#include <array>
#include <memory>

#include "common/rpc/client.h"
#include "proxy/mirror/caller.h"

namespace gatehouse::mirror {

class SourceQuery {
 public:
  // Releasing it cancels the callback.
  struct Ticket;

  explicit SourceQuery(upstream::Upstream& upstream) : upstream_(upstream) {}

  // `done` is called once, from a later turn.
  std::shared_ptr<Ticket> ask(const Caller& caller, rpc::UnaryDone done);

 private:
  struct Batch;

  upstream::Upstream& upstream_;
  std::array<std::weak_ptr<Batch>, 2> latest_;  // by Caller::own
};

}  // namespace gatehouse::mirror
