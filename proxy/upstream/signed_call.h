// SignedCall: a call of a user who has only a certificate. Each attempt replaces the user's ticket
// (identity/voucher.h) with a current token. If a member refuses the token as outdated before the
// first response, nothing has been executed: the call updates the auth revision and starts again.
//
// After the first response a stream keeps its token, and its owner has to reopen it on a refusal.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "common/env/lifetime.h"
#include "common/rpc/client.h"
#include "proxy/identity/auth_revision.h"
#include "proxy/upstream/releases.h"
#include "proxy/upstream/upstream.h"

namespace gatehouse::upstream {

// What the signed calls of one upstream share.
struct Signer {
  Signer(Upstream& upstream, identity::Voucher& the_voucher, bool polls)
      : voucher(the_voucher),
        members(upstream, {.repeat = Repeat::kUntilAnswered}),
        revision(upstream.executor(), voucher, members, upstream.logger(), polls,
                 [&upstream] { return withstands_auth_status(upstream); }) {}

  identity::Voucher& voucher;
  Target members;
  identity::AuthRevision revision;
};

class SignedCall final : public rpc::ClientCall, private rpc::ClientHandler {
 public:
  // Members apply a change of users at different times, so an update can miss it, and the same
  // token is tried again this often. Attempts with a new token are limited only by the deadline.
  static constexpr int kMaxRepeatsOfToken = 8;

  // As Upstream::start(); `signer` outlives it, too.
  SignedCall(Upstream& upstream, Signer& signer, std::string user, std::string_view path,
             CallKind kind, rpc::CallOptions options, rpc::ClientHandler& handler);

  void send(std::string_view message) override;
  bool can_send() const override { return attempt_ && attempt_->can_send(); }
  void half_close() override;
  void want_message() override;

 private:
  static constexpr uint64_t kBackoffStepMs = 20;
  static constexpr uint64_t kMaxBackoffMs = 200;

  void on_initial_metadata(const rpc::Metadata& metadata) override;
  void on_message(std::string_view message) override;
  bool accepts_parts() const override { return handler_.accepts_parts(); }
  void on_part(std::string_view bytes, size_t remaining) override;
  void on_can_send() override { handler_.on_can_send(); }
  void on_finish(const rpc::CallResult& result) override;

  void start_attempt();
  // `ambiguous`: the response can mean an outdated token, but also a missing permission.
  bool should_repeat(std::string_view refusal, bool ambiguous) const;
  void update_and_repeat();
  void repeat();
  uint64_t time_left_ms() const;
  // The current attempt is the last.
  void commit();

  Upstream& upstream_;
  Signer& signer_;
  const std::string user_;
  const std::string_view path_;
  const CallKind kind_;
  rpc::CallOptions options_;  // without credentials
  rpc::ClientHandler& handler_;

  std::string token_;  // of the latest attempt
  int repeats_of_token_ = 0;
  uint64_t backoff_ms_ = 0;
  std::vector<std::string> sent_;  // until commit()
  size_t sent_bytes_ = 0;
  bool committed_ = false;
  bool half_closed_ = false;
  bool metadata_delivered_ = false;
  std::unique_ptr<rpc::ClientCall> attempt_;  // null between attempts
  env::Timer repeat_timer_{upstream_.executor(), [this] { repeat(); }};
  env::Lifetime update_;
};

}  // namespace gatehouse::upstream
