// HeldCall: a call that arrives before the members have reported their histories. It starts when
// it is released, or at its deadline in order to fail as any other call does.
#pragma once

#include <list>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "common/env/executor.h"
#include "common/rpc/client.h"
#include "proxy/upstream/upstream.h"

namespace gatehouse::upstream {

class HeldCall final : public rpc::ClientCall {
 public:
  // As Upstream::start().
  HeldCall(Upstream& upstream, std::string_view path, CallKind kind, rpc::CallOptions options,
           rpc::ClientHandler& handler);
  ~HeldCall() override;

  // Starts it in the next turn.
  void release();

  void send(std::string_view message) override;
  bool can_send() const override { return call_ ? call_->can_send() : bytes_ < kSendWindow; }
  void half_close() override;
  void want_message() override;

 private:
  void start();

  Upstream& upstream_;
  const std::list<HeldCall*>::iterator entry_;
  const std::string_view path_;
  const CallKind kind_;
  rpc::CallOptions options_;
  rpc::ClientHandler& handler_;

  std::vector<std::string> messages_;
  size_t bytes_ = 0;
  bool half_closed_ = false;
  std::unique_ptr<rpc::ClientCall> call_;
  env::Timer timer_{upstream_.executor(), [this] { start(); }};
};

}  // namespace gatehouse::upstream
