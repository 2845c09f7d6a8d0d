// Any bytes as a mirror's file: refused with an error that names the place, or read, written again and
// read the same.
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "common/base/check.h"
#include "common/codec/crc32c.h"
#include "common/codec/fixed.h"
#include "proxy/mirror/copy_file.h"
#include "tests/common/sim/file_system.h"

namespace gatehouse::mirror {
namespace {

const std::string kPath = "dir/copy.mirror";

// Checksums that fit, so that what lies behind them is reached: the input is a row of payloads, each
// after two bytes of its size. An even first byte of the input asks for it.
std::string with_checksums(std::string_view input) {
  std::string stamp(16, '\0');
  stamp[6] = 1;   // a time
  stamp[12] = 1;  // and a revision
  std::string file = "gatehouse-mirror";
  codec::append_little_endian(file, uint32_t{1});
  file += stamp;
  codec::append_little_endian(file, codec::crc32c(stamp));
  uint32_t crc = 0;
  const auto add = [&](std::string_view payload) {
    crc = codec::crc32c(payload, crc);
    codec::append_little_endian(file, static_cast<uint32_t>(payload.size()));
    codec::append_little_endian(file, crc);
    file += payload;
  };
  while (input.size() >= 2) {
    const std::string_view payload = input.substr(2, codec::load_little_endian<uint16_t>(input.data()));
    input.remove_prefix(2 + payload.size());
    if (!payload.empty()) add(payload);
  }
  add("");
  return file;
}

void run(std::string_view input) {
  if (input.empty()) return;
  const bool fitting = input[0] % 2 == 0;
  input.remove_prefix(1);
  env::SimFileSystem disk(1 << 20);
  CHECK(disk.create_directories("dir").ok());
  CHECK(disk.replace_contents(kPath, fitting ? with_checksums(input) : std::string(input)).ok());
  for (const char* prefix : {"", "/a/"}) {
    const Result<Copy> copy = read_copy(disk, kPath, prefix);
    if (!copy.ok()) {
      CHECK(copy.status().code() == StatusCode::kDataLoss);
      CHECK(copy.status().message().starts_with(kPath + " at offset "));
      continue;
    }
    CHECK(write_copy(disk, kPath, copy.value()).ok());
    const Result<Copy> again = read_copy(disk, kPath, prefix);
    CHECK_MSG(again.ok(), again.status().message());
    CHECK(again.value().tree.size() == copy.value().tree.size());
    CHECK(again.value().revision == copy.value().revision);
  }
}

}  // namespace
}  // namespace gatehouse::mirror

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  if (size <= 64 << 10) gatehouse::mirror::run({reinterpret_cast<const char*>(data), size});
  return 0;
}
