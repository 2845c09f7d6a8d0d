#include "member/history/open_history.h"

#include <algorithm>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/codec/crc32c.h"
#include "member/schema/meta.h"

namespace gatehouse::history {
namespace {

using membership::HistoryRecord;

HistoryRecord current_record(HistoryRecord record, uint64_t seal, const HistoryFacts& facts) {
  using Origin = etcd::History::Origin;
  // A member that joined may have received only the entries that founders begin with.
  if (facts.blank && !(record.blank && record.directory == seal)) {
    record = {};
    record.blank = true;
    if (facts.last_index > 0) record.history.origin = Origin::kFounded;
  }
  if (seal != 0 && seal != record.directory) {
    if (record.directory != 0) record = {};  // it was left behind by other data
    record.directory = seal;
  }
  const bool just_restored = record.directory == 0 && record.start_index == facts.last_index;
  if (facts.forced) {
    record.history = record.history.child(Origin::kForced, facts.revision);
    record.history.ancestors.front().term = facts.term_before_force;
    record.start_index = facts.last_index;
    record.blank = false;
  } else if (seal == 0 && !facts.blank && !just_restored) {
    // Another program has run on the data, and may have forced a new cluster. If it has not, the
    // peers will confirm the former history.
    if (record.history.known())
      record.history = record.history.child(Origin::kAdopted, facts.revision);
    record.history.origin = Origin::kAdopted;
    record.blank = false;
  }
  if (seal == 0) {
    record.restored_revision = 0;
    record.restored_checksum = 0;
    record.landmarks.clear();
  }
  if (facts.restored && !record.blank) {
    record.restored_revision = facts.revision;
    record.restored_checksum = facts.restored_checksum;
  }
  if (facts.token != 0) record.token = facts.token;
  return record;
}

// Covers only live keys, so that the progress of a compaction does not matter.
uint64_t checksum_keys(const mvcc::ReadTxn& keys) {
  constexpr int64_t kPageKeys = 4096;
  const std::string all(1, '\0');
  uint64_t sum = 0;
  std::vector<mvcc::Item> page;
  for (std::string from = all;; from = std::string(page.back().key) + '\0') {
    page.clear();
    keys.items(from, all, 0, kPageKeys, page);
    if (page.empty()) return sum;
    for (const mvcc::Item& item : page) sum = sum * 31 + item.checksum;
  }
}

}  // namespace

uint64_t checksum_contents(const backend::Reader& database, const mvcc::ReadTxn& keys) {
  using enum backend::Bucket;
  std::string_view flag;
  const bool enabled =
      database.get(kAuth, schema::kAuthEnabled, flag) && flag == schema::kAuthIsEnabled;
  uint32_t crc = enabled ? 1 : 0;
  for (const backend::Bucket bucket : {kAuthUsers, kAuthRoles, kLease}) {
    // Members differ in whether they store a lease's remaining time.
    database.scan(bucket, "", "", [&](std::string_view key, std::string_view value) {
      crc = codec::crc32c(bucket == kLease ? key : value, crc);
      return true;
    });
  }
  return std::max<uint64_t>(checksum_keys(keys) + crc, 1);
}

Result<HistoryRecord> open_history(const membership::HistoryFile& file, const HistoryFacts& facts,
                                   env::Entropy& entropy, const log::Logger& logger) {
  Result<std::optional<HistoryRecord>> stored = file.read();
  if (stored.status().code() == StatusCode::kDataLoss) {
    LOG_WARN(logger, "the history is unknown until the other members confirm it",
             {"error", stored.status().message()});
    stored = std::optional<HistoryRecord>();
  }
  GATEHOUSE_RETURN_IF_ERROR(stored.status());
  const Result<uint64_t> seal = file.read_seal();
  GATEHOUSE_RETURN_IF_ERROR(seal.status());

  const HistoryRecord before = stored->value_or(HistoryRecord());
  HistoryRecord record = current_record(before, *seal, facts);
  if (record.directory == 0) record.directory = entropy.next() | 1;
  if (facts.forced) {
    record.history.id = entropy.next() | 1;
    record.history.start_unix_ms = facts.unix_ms;
  }
  // A crash between the two steps must neither seal an outdated record, nor make a fresh restore
  // look as if another program had run on it.
  const bool seal_first = before.history == record.history;
  Status status;
  if (*seal == 0 && seal_first) status = file.seal(record.directory);
  if (status.ok() && record != before) status = file.write(record);
  if (status.ok() && *seal == 0 && !seal_first) status = file.seal(record.directory);
  if (status.code() != StatusCode::kResourceExhausted) GATEHOUSE_RETURN_IF_ERROR(status);
  if (!status.ok()) LOG_WARN(logger, "failed to save the history", {"error", status.message()});
  return record;
}

}  // namespace gatehouse::history
