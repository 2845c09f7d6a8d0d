#include "proxy/layer4/pipe.h"

#include <utility>

namespace gatehouse::layer4 {

Pipe::Side::Side(Pipe& the_pipe, std::unique_ptr<env::ByteStream> the_stream,
                 metrics::Counter the_bytes)
    : pipe(the_pipe), stream(std::move(the_stream)), bytes_in(the_bytes) {}

Pipe::Pipe(env::Executor& executor, std::unique_ptr<env::ByteStream> client,
           std::unique_ptr<env::ByteStream> member, uint64_t idle_ms, const Metrics& metrics,
           Ended ended)
    : executor_(executor),
      idle_ms_(idle_ms),
      ended_(std::move(ended)),
      last_ms_(executor.now_ms()),
      idle_timer_(executor, [this] { check_idle(); }),
      client_(*this, std::move(client), metrics.received),
      member_(*this, std::move(member), metrics.sent) {
  client_.other = &member_;
  member_.other = &client_;
  client_.stream->start(client_);
  member_.stream->start(member_);
  if (idle_ms_ > 0) idle_timer_.arm(idle_ms_);
}

void Pipe::Side::on_bytes(std::string_view bytes) {
  if (!pipe.ended_) return;
  pipe.last_ms_ = pipe.executor_.now_ms();
  bytes_in.add(bytes.size());
  other->stream->write(bytes);
  if (!paused && other->stream->unsent() > kHighWater) {
    paused = true;
    stream->pause_reading();
  }
}

void Pipe::Side::on_end() {
  if (!pipe.ended_) return;
  ended = true;
  other->stream->finish_writing();
  pipe.check_ended();
}

void Pipe::Side::on_drained() {
  if (!pipe.ended_) return;
  pipe.last_ms_ = pipe.executor_.now_ms();
  if (std::exchange(other->paused, false)) other->stream->resume_reading();
  pipe.check_ended();
}

void Pipe::Side::on_broken(const Status& why) { pipe.end(why); }

void Pipe::check_ended() {
  const bool all_ended = client_.ended && member_.ended;
  const bool all_sent = client_.stream->unsent() == 0 && member_.stream->unsent() == 0;
  if (all_ended && all_sent) end(Status());
}

void Pipe::check_idle() {
  const uint64_t silent_ms = executor_.now_ms() - last_ms_;
  if (silent_ms < idle_ms_) return idle_timer_.arm(idle_ms_ - silent_ms);
  end(Status(StatusCode::kDeadlineExceeded, "idle timeout"));
}

void Pipe::end(const Status& why) {
  if (!ended_) return;
  idle_timer_.cancel();
  Ended ended = std::exchange(ended_, nullptr);
  ended(why);
}

}  // namespace gatehouse::layer4
