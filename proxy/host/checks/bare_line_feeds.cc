#include "proxy/host/checks/bare_line_feeds.h"

#include <string_view>
#include <utility>

namespace gatehouse::agent {
namespace {

class CrlfStream final : public env::ByteStream, private env::ByteStream::Sink {
 public:
  explicit CrlfStream(std::unique_ptr<env::ByteStream> stream) : stream_(std::move(stream)) {}

  void start(env::ByteStream::Sink& sink) override {
    sink_ = &sink;
    stream_->start(*this);
  }
  void write(std::string_view bytes) override { stream_->write(bytes); }
  size_t unsent() const override { return stream_->unsent(); }
  void pause_reading() override { stream_->pause_reading(); }
  void resume_reading() override { stream_->resume_reading(); }
  void finish_writing() override { stream_->finish_writing(); }
  const env::PeerInfo& peer() const override { return stream_->peer(); }

 private:
  void on_bytes(std::string_view bytes) override {
    std::string repaired;
    for (; in_head_ && !bytes.empty(); bytes.remove_prefix(1)) {
      const char c = bytes.front();
      if (c == '\r') continue;
      if (c == '\n') repaired += '\r';
      repaired += c;
      in_head_ = c != '\n' || last_ != '\n';
      last_ = c;
    }
    repaired += bytes;
    if (!repaired.empty()) sink_->on_bytes(repaired);
  }
  void on_end() override {
    if (in_head_ && last_ == '\n') on_bytes("\n");  // echo "HTTP/1.1 200 OK" | nc -l
    sink_->on_end();
  }
  void on_drained() override { sink_->on_drained(); }
  // Many HTTPS servers end a response by closing without close_notify. The parser still rejects a
  // body that is shorter than announced.
  void on_broken(const Status& why) override {
    !in_head_&& peer().tls ? sink_->on_end() : sink_->on_broken(why);
  }

  const std::unique_ptr<env::ByteStream> stream_;
  env::ByteStream::Sink* sink_ = nullptr;
  bool in_head_ = true;
  char last_ = 0;
};

}  // namespace

std::unique_ptr<net::Dial> BareLineFeeds::dial(const std::string& address, Done done) {
  return dialer_.dial(
      address, [done = std::move(done)](Result<std::unique_ptr<env::ByteStream>> stream) mutable {
        if (!stream.ok()) return done(stream.status());
        done(std::unique_ptr<env::ByteStream>(std::make_unique<CrlfStream>(*std::move(stream))));
      });
}

}  // namespace gatehouse::agent
