#include "common/rpc/response_writer.h"

#include <sys/mman.h>
#include <unistd.h>

#include <string_view>

namespace gatehouse::rpc {

std::shared_ptr<const std::string> share_response(std::string&& bytes) {
  const auto release = [](std::string* response) {
    constexpr size_t kReusedBytes = size_t{8} << 20;
    const auto page = static_cast<size_t>(sysconf(_SC_PAGESIZE));
    void* begin = response->data();
    size_t size = response->size();
    if (size > kReusedBytes && std::align(page, page, begin, size) != nullptr) {
      madvise(begin, size - size % page, MADV_DONTNEED);
    }
    delete response;
  };
  return {new std::string(std::move(bytes)), release};
}

void BufferSource::read(size_t fill, std::string& out) {
  const std::string_view part = std::string_view(*bytes_).substr(offset_, fill - out.size());
  out.append(part);
  offset_ += part.size();
}

ResponseWriter::ResponseWriter(ServerCall& call, Response response, Done done)
    : call_(call),
      response_(std::move(response)),
      remaining_(response_.head.size() + response_.source->size()),
      done_(std::move(done)) {}

void ResponseWriter::write() {
  // Sources may overshoot by a field's tag and length, which should not reallocate the part.
  constexpr size_t kSlackBytes = 256;
  if (response_.source == nullptr) return;
  if (remaining_ > UINT32_MAX) {
    return end(resource_exhausted("grpc: message too large (" + std::to_string(remaining_) +
                                  " bytes); request fewer keys"));
  }
  while (call_.can_send()) {
    std::string part = std::exchange(response_.head, {});
    part.reserve(kPartBytes);
    response_.source->read(kPartBytes - kSlackBytes, part);
    if (const Status status = response_.source->status(); !status.ok()) return end(status);
    if (response_.source->waiting()) {
      response_.head = std::move(part);
      return;
    }
    if (part.empty() || part.size() > remaining_) {
      return end(internal_error("gatehouse: the response changed while it was being sent"));
    }
    remaining_ -= part.size();
    call_.send_part(std::move(part), remaining_);
    if (remaining_ == 0) return end(Status());
  }
}

void ResponseWriter::end(const Status& status) {
  response_ = {};
  Done done = std::move(done_);
  done(status);
}

}  // namespace gatehouse::rpc
