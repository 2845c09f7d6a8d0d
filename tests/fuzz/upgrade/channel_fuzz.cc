// Arbitrary bytes on an upgrade channel, first as the text of a message and then raw.
#include <sys/socket.h>

#include <cstdint>

#include "common/base/check.h"
#include "proxy/upgrade/channel.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace gatehouse;
  if (size > 16384) return 0;  // it has to fit into the socket's buffer
  int ends[2];
  const int made = socketpair(AF_UNIX, SOCK_STREAM, 0, ends);
  CHECK(made == 0);
  upgrade::Channel sender{UniqueFd(ends[0])};
  upgrade::Channel receiver{UniqueFd(ends[1])};
  const std::string_view bytes(reinterpret_cast<const char*>(data), size);
  sender.send(upgrade::kCommit, bytes);
  send(ends[0], data, size, 0);
  shutdown(ends[0], SHUT_WR);
  const std::optional<upgrade::Message> first = receiver.wait();
  CHECK(first && first->text == bytes);
  while (receiver.wait()) {
  }
  CHECK(receiver.closed());
  return 0;
}
