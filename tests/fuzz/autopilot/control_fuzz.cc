// The autopilot's memory, as a file and as a peer's message.
#include "common/base/check.h"
#include "member/autopilot/control.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace gatehouse::autopilot;
  const std::string bytes(reinterpret_cast<const char*>(data), size);
  const Control stored = decode_control(bytes).value_or(Control());
  Control received;
  if (!received.ParseFromString(bytes)) return 0;
  const Control both = merged(stored, received);
  const std::optional<Control> read = decode_control(encode_control(both));
  CHECK(read && read->SerializeAsString() == both.SerializeAsString());
  return 0;
}
