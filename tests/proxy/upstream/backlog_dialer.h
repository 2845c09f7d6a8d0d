// A dialer whose connections report an upload in progress when the test says so.
#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "common/env/byte_stream.h"
#include "common/net/dialer.h"

namespace gatehouse::upstream::testing {

class BacklogDialer final : public net::Dialer {
 public:
  explicit BacklogDialer(net::Dialer& lower) : lower_(lower) {}

  void set_delivering(bool delivering) { delivering_ = delivering; }
  void set_acknowledged(bool acknowledged) { acknowledged_ = acknowledged; }

  std::unique_ptr<net::Dial> dial(const std::string& address, Done done) override {
    return lower_.dial(address, [this, done = std::move(done)](auto stream) mutable {
      if (stream.ok()) *stream = std::make_unique<Stream>(std::move(*stream), *this);
      done(std::move(stream));
    });
  }

 private:
  class Stream final : public env::ByteStream {
   public:
    Stream(std::unique_ptr<env::ByteStream> lower, const BacklogDialer& dialer)
        : lower_(std::move(lower)), dialer_(dialer) {}

    void start(Sink& sink) override { lower_->start(sink); }
    void write(std::string_view bytes) override { lower_->write(bytes); }
    size_t unsent() const override { return lower_->unsent(); }
    bool delivering() const override { return dialer_.delivering_; }
    bool acknowledged() const override { return dialer_.acknowledged_; }
    void pause_reading() override { lower_->pause_reading(); }
    void resume_reading() override { lower_->resume_reading(); }
    void finish_writing() override { lower_->finish_writing(); }
    const env::PeerInfo& peer() const override { return lower_->peer(); }

   private:
    const std::unique_ptr<env::ByteStream> lower_;
    const BacklogDialer& dialer_;
  };

  net::Dialer& lower_;
  bool delivering_ = false;
  bool acknowledged_ = false;
};

}  // namespace gatehouse::upstream::testing
