// Tunnel: a byte stream to a server through an HTTP proxy (CONNECT, RFC 9110 section 9.3.6).
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "common/base/result.h"
#include "common/base/unique_function.h"
#include "common/env/byte_stream.h"
#include "common/env/executor.h"
#include "common/net/address.h"

namespace gatehouse::net {

// Reads the beginning of what a proxy has sent. Returns the length of its response if that grants
// the tunnel, 0 if the response is incomplete, and an error otherwise.
Result<size_t> parse_connect_response(std::string_view received);

class Tunnel final : public env::ByteStream, private env::ByteStream::Sink {
 public:
  // Asks the proxy at the other end of `lower` for a tunnel. `opened` runs once, in a later turn,
  // and must not destroy this object. After an error, only destruction is allowed.
  Tunnel(env::Executor& executor, std::unique_ptr<env::ByteStream> lower, const Address& target,
         const std::string& authorization, UniqueFunction<void(const Status&)> opened);

  void start(env::ByteStream::Sink& sink) override;
  void write(std::string_view bytes) override { lower_->write(bytes); }
  size_t unsent() const override { return lower_->unsent(); }
  bool delivering() const override { return lower_->delivering(); }
  bool acknowledged() const override { return lower_->acknowledged(); }
  void reset_unless_finished() override { lower_->reset_unless_finished(); }
  void pause_reading() override;
  void resume_reading() override;
  void finish_writing() override { lower_->finish_writing(); }
  const env::PeerInfo& peer() const override { return lower_->peer(); }

 private:
  void on_bytes(std::string_view bytes) override;
  void on_end() override;
  void on_drained() override {}
  void on_broken(const Status& why) override;

  void hand_over();

  const std::unique_ptr<env::ByteStream> lower_;
  UniqueFunction<void(const Status&)> opened_;
  // The proxy's response; afterwards, what the server has sent before the hand-over.
  std::string received_;
  std::optional<Status> ended_;  // before the hand-over; OK for an orderly end
  env::ByteStream::Sink* sink_ = nullptr;
  bool handed_over_ = false;
  bool paused_ = false;
  env::Timer hand_over_timer_;
};

}  // namespace gatehouse::net
