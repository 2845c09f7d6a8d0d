// Arbitrary bytes as a backup object, a name, an S3 response and a credentials file.
#include <cstddef>
#include <cstdint>

#include "common/codec/crc32c.h"
#include "common/codec/fixed.h"
#include "member/backup/format.h"
#include "member/backup/metadata.h"
#include "member/backup/s3/profile.h"
#include "member/backup/s3/protocol.h"

namespace gatehouse::backup {
namespace {

void fuzz_records(const Object& segment) {
  const auto records = decode_records(segment);
  if (!records.ok()) return;
  CHECK(*decode_records({segment.header, encode_records(segment.header.after, *records)}) ==
        *records);
}

void run(std::string_view bytes) {
  // A valid checksum lets the input reach the code behind it.
  std::string sealed(bytes);
  codec::append_little_endian(sealed, codec::crc32c(bytes));
  if (const auto object = decode_object(Kind::kSegment, sealed); object.ok()) fuzz_records(*object);
  fuzz_records({{}, std::string(bytes)});

  if (const auto body = decode_manifest_body(bytes); body.ok()) {
    CHECK(*decode_manifest_body(encode_manifest_body(*body)) == *body);
  }
  CHECK(decode_floors(encode_floors(decode_floors(bytes))) == decode_floors(bytes));
  if (const auto checkpoints = decode_checkpoints(bytes); checkpoints.ok()) {
    CHECK(*decode_checkpoints(encode_checkpoints(*checkpoints)) == *checkpoints);
  }
  if (std::vector<Record> records{{.index = 1}, {.index = 2}, {.index = 9}};
      decode_trailer(bytes, records).ok()) {
    std::vector<Record> again{{.index = 1}, {.index = 2}, {.index = 9}};
    CHECK(decode_trailer(encode_delays(records), again).ok() && again == records);
  }
  static_cast<void>(decode_label({{}, std::string(bytes)}));

  if (const auto name = SegmentName::parse(bytes)) CHECK(name->path("g").ends_with(bytes));
  if (const auto name = SnapshotName::parse(bytes)) CHECK(name->path("g").ends_with(bytes));
  static_cast<void>(SnapshotName::parse_part(bytes));
  static_cast<void>(parse_s3_page(bytes, "p/"));
  CHECK(!parse_s3_error({.status = 404, .body = std::string(bytes)}, "t").status.ok());
  static_cast<void>(parse_sts_response(bytes));
  static_cast<void>(parse_aws_profile(bytes, "default"));
  static_cast<void>(split_credential_process(bytes));
  static_cast<void>(parse_process_output(bytes));
}

}  // namespace
}  // namespace gatehouse::backup

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  gatehouse::backup::run({reinterpret_cast<const char*>(data), size});
  return 0;
}
