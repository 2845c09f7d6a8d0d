// TxnSplitter: a target that sends a Txn of nothing but reads as separate Range calls, unless the
// members are known to withstand it (etcd/releases.h). Other calls pass unchanged.
//
// The response is still that of one revision. The ranges are read at once, and those that have seen
// an older revision than the others are read again at the newest. The first error ends the call.
//
// Thread: the target's.
#pragma once

#include <functional>
#include <memory>
#include <string_view>
#include <utility>

#include "common/rpc/client.h"

namespace gatehouse::client {

class TxnSplitter final : public rpc::CallTarget {
 public:
  // The target outlives it and its calls.
  TxnSplitter(rpc::CallTarget& target, std::function<bool()> withstands_txn_reads)
      : target_(target), withstands_txn_reads_(std::move(withstands_txn_reads)) {}

  std::unique_ptr<rpc::ClientCall> start(std::string_view path, const rpc::CallOptions& options,
                                         rpc::ClientHandler& handler) override;

 private:
  rpc::CallTarget& target_;
  const std::function<bool()> withstands_txn_reads_;
};

}  // namespace gatehouse::client
