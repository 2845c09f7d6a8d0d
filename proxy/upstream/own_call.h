// OwnCall: a unary call of the proxy itself, with its account's token. When a member refuses the
// token, or that there is none, it is sent once more after the account has signed in.
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "common/rpc/client.h"
#include "proxy/upstream/sign_in.h"
#include "proxy/upstream/upstream.h"

namespace gatehouse::upstream {

class OwnCall final : public rpc::ClientCall, private rpc::ClientHandler {
 public:
  // As Upstream::start(); `sign_in` outlives it, too.
  OwnCall(Upstream& upstream, SignIn& sign_in, std::string_view path, CallKind kind,
          rpc::CallOptions options, rpc::ClientHandler& handler);

  void send(std::string_view message) override;
  bool can_send() const override { return call_->can_send(); }
  void half_close() override { call_->half_close(); }
  void want_message() override { call_->want_message(); }

 private:
  void start();
  void repeat();

  void on_initial_metadata(const rpc::Metadata& metadata) override {
    handler_.on_initial_metadata(metadata);
  }
  void on_message(std::string_view message) override { handler_.on_message(message); }
  void on_can_send() override { handler_.on_can_send(); }
  void on_finish(const rpc::CallResult& result) override;
  void on_login();

  Upstream& upstream_;
  SignIn& sign_in_;
  const std::string_view path_;
  const CallKind kind_;  // as any other
  const rpc::CallOptions options_;
  rpc::ClientHandler& handler_;

  std::string token_;  // of the attempt
  std::string request_;
  std::unique_ptr<rpc::ClientCall> call_;
  bool repeated_ = false;
  rpc::CallResult refusal_;  // while it waits
  etcd::Login::Waiter login_{upstream_.executor(), [this] { on_login(); }};
};

}  // namespace gatehouse::upstream
