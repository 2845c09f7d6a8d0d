// PrefixCopy: the few keys below a prefix that the proxy needs for itself, kept up to date by a
// list and a watch under its own user. While the members are away it keeps what it had. Keys that
// clients read belong in a mirror.
//
// Thread: the upstream's loop.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>

#include "common/env/executor.h"
#include "common/rpc/client.h"
#include "proxy/upstream/upstream.h"

namespace gatehouse::upstream {

class PrefixCopy final : private rpc::ClientHandler {
 public:
  static constexpr uint64_t kRetryMs = 1000;
  static constexpr uint64_t kListTimeoutMs = 5000;

  using Values = std::map<std::string, std::string>;  // by what follows the prefix in the key

  // `on_change` comes from later turns, first when the list is there; it must not destroy the copy.
  // The prefix is not empty. The upstream outlives it.
  PrefixCopy(Upstream& upstream, std::string prefix, std::function<void()> on_change);

  bool listed() const { return listed_; }
  const Values& values() const { return values_; }
  // Not OK while the members deny the list. `on_change` reports that too.
  const Status& refusal() const { return refusal_; }

 private:
  void list();
  void watch(int64_t revision);
  void begin_again(const std::string& why);

  // rpc::ClientHandler, of the watch
  void on_message(std::string_view message) override;
  void on_finish(const rpc::CallResult& result) override;

  Upstream& upstream_;
  const std::string prefix_;
  const std::function<void()> on_change_;
  Values values_;
  Status refusal_;
  bool listed_ = false;
  std::unique_ptr<rpc::ClientCall> call_;  // the list, then the watch
  env::Timer retry_timer_;
};

}  // namespace gatehouse::upstream
