// Roster: the proxies that are registered below a prefix, as told by the members: a list, then a
// watch that says when to list anew. While members are away it keeps what it had.
//
// Thread: the upstream's loop; addresses() on any.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/mutex.h"
#include "common/env/executor.h"
#include "common/rpc/client.h"
#include "proxy/upstream/upstream.h"

namespace gatehouse::registration {

// What the roster tells other loops. Outlives it.
class Addresses {
 public:
  void set(std::vector<std::string> addresses);
  // In the order of their keys.
  std::vector<std::string> get() const;

 private:
  mutable Mutex mutex_;
  std::vector<std::string> addresses_ GUARDED_BY(mutex_);
};

class Roster final : private rpc::ClientHandler {
 public:
  static constexpr uint64_t kRetryMs = 1000;

  // Both outlive it.
  Roster(upstream::Upstream& upstream, std::string prefix, Addresses& addresses);

 private:
  void list();
  void on_list(const rpc::CallResult& result, std::string_view response);
  void watch(int64_t revision);
  void begin_again();

  // rpc::ClientHandler, of the watch
  void on_message(std::string_view response) override;
  void on_finish(const rpc::CallResult& result) override;

  upstream::Upstream& upstream_;
  const std::string prefix_;
  Addresses& addresses_;
  std::unique_ptr<rpc::ClientCall> list_call_;
  std::unique_ptr<rpc::ClientCall> watch_call_;
  bool changed_ = false;  // while a list was under way
  env::Timer retry_timer_;
};

}  // namespace gatehouse::registration
