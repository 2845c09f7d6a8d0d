// ResponseWriter: sends one large response in parts, each when the client has room for it.
//
// Thread: the call's.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>

#include "common/base/client_memory.h"
#include "common/base/unique_function.h"
#include "common/rpc/server.h"

namespace gatehouse::rpc {

// Larger responses are streamed. While client memory is short, those of medium size are too.
inline size_t max_built_bytes() {
  return kMaxWholeMessageBytes / (client_memory::over_budget() ? 4 : 1);
}

// Bytes whose number is known before they are produced.
class ResponseSource {
 public:
  virtual ~ResponseSource() = default;
  virtual size_t size() const = 0;
  // Appends the next bytes, until `out` holds about `fill` or all have been read.
  virtual void read(size_t fill, std::string& out) = 0;
  // After an error, the bytes of the last read() must not be sent.
  virtual Status status() const { return {}; }
  // The last read() stopped early. The owner calls ResponseWriter::write() once there is more.
  virtual bool waiting() const { return false; }
};

// Takes over a response for BufferSource. A very large one returns its pages to the system as soon
// as it is released: the allocator would keep them for seconds, on top of the memory budget.
std::shared_ptr<const std::string> share_response(std::string&& bytes);

// A response that was built whole. Several calls may share it.
class BufferSource final : public ResponseSource {
 public:
  explicit BufferSource(std::shared_ptr<const std::string> bytes) : bytes_(std::move(bytes)) {}
  size_t size() const override { return bytes_->size(); }
  void read(size_t fill, std::string& out) override;

 private:
  const std::shared_ptr<const std::string> bytes_;
  size_t offset_ = 0;
};

class ResponseWriter {
 public:
  struct Response {
    std::string head;  // short; precedes the source's bytes
    std::unique_ptr<ResponseSource> source;
    client_memory::OptionalHold memory;  // released with the source; may be null
  };
  // Called once, possibly from write(), and must finish the call. The response has been released.
  using Done = UniqueFunction<void(const Status& status)>;

  ResponseWriter(ServerCall& call, Response response, Done done);

  // Call it to start, and then from ServerHandler::on_can_send().
  void write();

 private:
  void end(const Status& status);

  ServerCall& call_;
  Response response_;
  size_t remaining_;
  Done done_;
};

}  // namespace gatehouse::rpc
