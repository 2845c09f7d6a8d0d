// StatusProbe: requests a member's status, history and IDs.
//
// With authentication, a member may refuse Maintenance.Status. The IDs then come from a watch of an
// empty range: its rejection has a response header, and needs neither credentials nor a leader.
//
// Thread: the target's.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "common/base/unique_function.h"
#include "common/rpc/client.h"
#include "etcd/response_header.h"

namespace gatehouse::upstream {

class StatusProbe final : private rpc::ClientHandler {
 public:
  struct Answer {
    rpc::CallResult result;
    std::string response;  // a StatusResponse if the result is OK
    std::optional<rpc::Metadata> metadata;
    etcd::ResponseHeader header;  // zeros if the IDs are unknown
    // The server has reported its history or its IDs, or has declined to.
    bool conclusive = false;
  };
  using Done = UniqueFunction<void(const Answer&)>;

  // Replaces a probe in flight. `done` is called once, in a later turn, unless it is canceled.
  // The watch is tried only with `needs_ids`. `target` outlives the probe.
  void send(rpc::CallTarget& target, rpc::CallOptions options, bool needs_ids, Done done);
  void cancel();

 private:
  void start_watch(rpc::CallTarget& target, const rpc::CallOptions& options);
  void on_message(std::string_view message) override;
  void on_finish(const rpc::CallResult& result) override;
  void finish(bool answered);

  Answer answer_;
  Done done_;
  std::unique_ptr<rpc::ClientCall> status_;
  std::unique_ptr<rpc::ClientCall> watch_;
};

}  // namespace gatehouse::upstream
