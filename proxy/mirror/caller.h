// Caller: the identity under which the proxy calls the members for a mirror. It is anonymous, the
// proxy's own, or borrowed from a client (loans.h).
//
// A value; calls start on the upstream's loop.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "common/rpc/client.h"
#include "proxy/keys/denial.h"

namespace gatehouse::upstream {
class Upstream;
struct CallKind;
}  // namespace gatehouse::upstream

namespace gatehouse::mirror {

// A key that does not exist in practice, for requests that only need a revision.
inline constexpr std::string_view kNobodysKey("\0", 1);

using keys::is_denial;

struct Caller {
  bool own = false;              // the proxy's account, if it has one
  rpc::Metadata credentials;     // a client's
  std::string key{kNobodysKey};  // one that this caller may read
  // Shared with the source of the identity, which stops offering it once this is set. May be null.
  std::shared_ptr<std::atomic<bool>> refused;

  void note_refusal() const {
    if (refused) refused->store(true);
  }

  // A unary call that changes nothing. A denied Range is noted before `done` is called.
  // `max_connection` is that of upstream::CallKind.
  std::unique_ptr<rpc::ClientCall> call(upstream::Upstream& upstream, std::string_view path,
                                        rpc::CallOptions options, std::string_view request,
                                        rpc::UnaryDone done,
                                        uint64_t max_connection = UINT64_MAX) const;
  std::unique_ptr<rpc::ClientCall> open_watch(upstream::Upstream& upstream, upstream::CallKind kind,
                                              rpc::CallOptions options,
                                              rpc::ClientHandler& handler) const;

 private:
  void sign(rpc::CallOptions& options) const;
};

}  // namespace gatehouse::mirror
