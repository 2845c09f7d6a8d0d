// TlsStream: TLS over any byte stream, either side.
//
//   TlsStream stream(executor, std::move(socket), std::move(session), bytes_already_read);
//   stream.handshake(10'000, [&](const Status& status) { … stream.start(sink); });
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "common/base/unique_function.h"
#include "common/env/background_pool.h"
#include "common/env/byte_stream.h"
#include "common/env/executor.h"
#include "common/env/lifetime.h"
#include "common/tls/engine.h"

namespace gatehouse::net {

class TlsStream final : public env::ByteStream, private env::ByteStream::Sink {
 public:
  // Takes the lower stream over (from whoever it was started with) and begins with `received`, what
  // the owner read of it already.
  TlsStream(env::Executor& executor, std::unique_ptr<env::ByteStream> lower,
            std::unique_ptr<tls::Engine> session, std::string received = {});
  ~TlsStream() override;

  // Once, first. `done` comes once, from a later turn: OK when both sides finished, and peer() is
  // complete. Errors: the session's ("tls: …", "remote error: tls: …"), those of the lower stream,
  // or DeadlineExceeded "tls: handshake timed out". After an error the stream is only good for
  // destruction; the alert that tells the peer has been written. `done` may give the stream to
  // destroy_later(). With a pool the arithmetic, which takes milliseconds, is done there.
  void handshake(uint64_t timeout_ms, UniqueFunction<void(const Status&)> done,
                 env::BackgroundPool* pool = nullptr);

  // After a successful handshake. A peer that ends the transport without close_notify may have been
  // cut short: that is told by on_broken, not on_end. So is the revocation of its certificate.
  void start(env::ByteStream::Sink& sink) override;
  // Encrypted at the call, a record at least: gather small pieces first.
  void write(std::string_view bytes) override;
  size_t unsent() const override;
  bool delivering() const override { return lower_->delivering(); }
  bool acknowledged() const override { return lower_->acknowledged(); }
  void reset_unless_finished() override { lower_->reset_unless_finished(); }
  void pause_reading() override;
  void resume_reading() override;
  void finish_writing() override;
  const env::PeerInfo& peer() const override { return peer_; }
  // After the handshake; null if the peer presented none.
  const tls::PeerCertificate* certificate() const {
    return session_ != nullptr ? session_->peer_certificate() : nullptr;
  }

 private:
  enum class State : uint8_t { kNew, kHandshaking, kReady, kFailed };

  void on_bytes(std::string_view bytes) override;
  void on_end() override;
  void on_drained() override;
  void on_broken(const Status& why) override;

  void feed_in_background();
  void on_handshake_fed(const Status& status);
  void deliver();
  void send_output();
  void fail(const Status& why);
  void on_timer();

  env::Executor& executor_;
  env::BackgroundPool* pool_ = nullptr;
  std::unique_ptr<env::ByteStream> lower_;
  std::unique_ptr<tls::Engine> session_;  // null while the pool has it
  env::Lifetime lifetime_;                // of the handshake step in the pool, and of a revocation
  std::string received_;                  // of the handshake, and not fed yet
  env::PeerInfo peer_;
  State state_ = State::kNew;
  bool finishing_ = false;
  bool end_deferred_ = false;  // the lower stream ended while the pool had the session
  bool ended_ = false;  // on_end was told
  bool told_ = false;   // failure_ was told
  Status failure_;      // once kFailed
  UniqueFunction<void(const Status&)> done_;
  env::ByteStream::Sink* sink_ = nullptr;
  env::Timer timer_;  // the handshake's deadline; then what may not be told at once
  std::string plaintext_;
  std::string ciphertext_;
};

}  // namespace gatehouse::net
