// Any bytes as what files and peers say about a history: refused, or stable when encoded again.
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "common/base/check.h"
#include "etcd/condition.h"
#include "member/membership/history_file.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace gatehouse;
  using namespace gatehouse::membership;
  const std::string_view bytes(reinterpret_cast<const char*>(data), size);
  if (const auto report = decode_report(bytes)) {
    CHECK(decode_report(encode_report(*report))->record == report->record);
  }
  if (const auto claim = parse_claim(bytes)) {
    CHECK(claim_text(*parse_claim(claim_text(*claim))) == claim_text(*claim));
  }
  const Landmarks landmarks = decode_landmarks(bytes);
  CHECK(decode_landmarks(encode_landmarks(landmarks)) == landmarks);
  CHECK(find_fork(landmarks, landmarks) == 0);
  static_cast<void>(find_announcement(bytes));
  static_cast<void>(etcd::history_of_status(bytes));
  std::string status;
  etcd::append_status_conditions(status, etcd::conditions_of_status(bytes));
  CHECK(etcd::conditions_of_status(status) == etcd::conditions_of_status(bytes));
  std::string head = std::string(3072, '\0').append(bytes);
  head.resize(kSnapshotHeadBytes);
  static_cast<void>(history_of_snapshot(head));
  if (const auto history = etcd::decode_history(bytes)) {
    CHECK(!etcd::describe_history(*history, size).empty());
    stamp_snapshot(head, *history);
    CHECK(history_of_snapshot(head) == *history);
  }
  return 0;
}
