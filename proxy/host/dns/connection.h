// Connection: queries of one client over TCP, each behind its length in two bytes (RFC 1035,
// section 4.2.2), answered in their order. A client may send many at once (RFC 7766); while it does
// not take the answers, no more of them are made.
//
// Thread: the executor's.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "common/base/unique_function.h"
#include "common/env/byte_stream.h"
#include "common/env/executor.h"
#include "common/env/lifetime.h"
#include "proxy/host/dns/responder.h"

namespace gatehouse::dns {

class Connection final : private env::ByteStream::Sink {
 public:
  // A client that neither asks nor takes for so long is let go.
  static constexpr uint64_t kIdleMs = 10'000;
  static constexpr size_t kMaxUnsentBytes = 64 * 1024;

  // Called once: the client is done, gone, silent, or has sent what is no query. Possibly inside a
  // callback of the stream: the connection must not be destroyed there, but by
  // Executor::destroy_later().
  using Ended = UniqueFunction<void()>;

  Connection(env::Executor& executor, std::unique_ptr<env::ByteStream> stream, Responder& responder,
             Ended ended);

 private:
  void on_bytes(std::string_view bytes) override;
  void on_end() override;
  void on_drained() override;
  void on_broken(const Status& why) override;

  void answer(bool may_wait = true);
  void wait_for(const std::string& host);
  void end();

  const std::unique_ptr<env::ByteStream> stream_;
  Responder& responder_;
  Ended ended_;           // empty once called
  std::string received_;  // and not answered
  bool last_ = false;     // the client sends no more
  env::Timer idle_;
  bool waiting_ = false;  // set while the first query waits for an external host
  env::Lifetime lifetime_;
};

}  // namespace gatehouse::dns
