#include "proxy/host/dns/connection.h"

#include <utility>

#include "common/codec/fixed.h"

namespace gatehouse::dns {

Connection::Connection(env::Executor& executor, std::unique_ptr<env::ByteStream> stream,
                       Responder& responder, Ended ended)
    : stream_(std::move(stream)),
      responder_(responder),
      ended_(std::move(ended)),
      idle_(executor, [this] { end(); }) {
  idle_.arm(kIdleMs);
  stream_->start(*this);
}

void Connection::on_bytes(std::string_view bytes) {
  received_ += bytes;
  answer();
}

void Connection::on_end() {
  last_ = true;
  answer();
}

void Connection::on_drained() {
  idle_.arm(kIdleMs);
  if (!waiting_) stream_->resume_reading();
  answer();
}

void Connection::on_broken(const Status&) { end(); }

void Connection::wait_for(const std::string& host) {
  waiting_ = true;
  idle_.arm(kIdleMs);
  responder_.wait(host, lifetime_.guard([this] {
    if (!ended_) return;
    waiting_ = false;
    stream_->resume_reading();
    answer(/*may_wait=*/false);
  }));
}

void Connection::answer(bool may_wait) {
  if (waiting_) return;
  constexpr size_t kLengthBytes = sizeof(uint16_t);
  std::string_view rest = received_;
  while (ended_ && stream_->unsent() < kMaxUnsentBytes && rest.size() >= kLengthBytes) {
    const size_t bytes = codec::load_big_endian<uint16_t>(rest.data());
    if (rest.size() - kLengthBytes < bytes) break;
    std::string awaited;
    std::string response = responder_.respond(rest.substr(kLengthBytes, bytes), Transport::kTcp,
                                              std::exchange(may_wait, true) ? &awaited : nullptr);
    if (!awaited.empty()) {
      wait_for(awaited);
      break;
    }
    if (response.empty()) return end();
    std::string length;
    codec::append_big_endian(length, static_cast<uint16_t>(response.size()));
    stream_->write(response.insert(0, length));
    rest.remove_prefix(kLengthBytes + bytes);
    idle_.arm(kIdleMs);
  }
  received_.erase(0, received_.size() - rest.size());
  if (waiting_ || stream_->unsent() >= kMaxUnsentBytes) return stream_->pause_reading();
  if (last_ && stream_->unsent() == 0) end();
}

void Connection::end() {
  Ended told = std::exchange(ended_, nullptr);
  if (!told) return;
  idle_.cancel();
  stream_->pause_reading();
  told();
}

}  // namespace gatehouse::dns
