#include "member/backup/metadata.h"

#include <algorithm>
#include <array>

#include "common/codec/varint.h"

namespace gatehouse::backup {
namespace {

void append_numbers(std::string& out, std::initializer_list<uint64_t> numbers) {
  for (const uint64_t number : numbers) codec::append_varint(out, number);
}

template <size_t N>
bool take_numbers(std::string_view& bytes, std::array<uint64_t, N>& numbers) {
  for (uint64_t& number : numbers) {
    if (codec::take_varint(bytes, number) != codec::VarintParse::kOk) return false;
  }
  return true;
}

}  // namespace

std::string encode_label(const Label& label) {
  const Header header{.last = {.index = label.start_index, .time_ms = label.start_ms},
                      .bytes = label.forked ? 1U : 0U};
  return encode_object(Kind::kLabel, header, etcd::encode_history(label.history));
}

Result<Label> decode_label(const Object& object) {
  std::optional<etcd::History> history = etcd::decode_history(object.body);
  if (!history) return data_loss("invalid history");
  const Header& header = object.header;
  return Label{*std::move(history), header.last.index, header.last.time_ms, header.bytes != 0};
}

Policy Policy::of(const Options& options) {
  return {static_cast<uint64_t>(options.retention.count()), options.keep_daily,
          options.keep_weekly};
}

Policy Policy::combined_with(const Policy& other) const {
  return {std::max(retention_ms, other.retention_ms), std::max(daily, other.daily),
          std::max(weekly, other.weekly)};
}

std::string encode_manifest_body(const ManifestBody& body) {
  std::string out;
  append_numbers(
      out, {body.policy.retention_ms, body.policy.daily, body.policy.weekly, body.ages_ms.size()});
  for (const auto& [key, age_ms] : body.ages_ms) append_numbers(out, {key, age_ms});
  return out;
}

Result<ManifestBody> decode_manifest_body(std::string_view bytes) {
  ManifestBody body;
  if (bytes.empty()) return body;
  std::array<uint64_t, 4> fields{};
  if (!take_numbers(bytes, fields)) return data_loss("invalid retention");
  body.policy = {fields[0], fields[1], fields[2]};
  for (uint64_t left = fields[3]; left > 0; --left) {
    std::array<uint64_t, 2> age{};
    if (!take_numbers(bytes, age) || age[1] > INT64_MAX / 2) return data_loss("invalid age");
    body.ages_ms[age[0]] = age[1];
  }
  return body;
}

Floors Floors::combined_with(const Floors& other) const {
  return {std::max(log, other.log), std::max(snapshots, other.snapshots),
          std::max(archive, other.archive)};
}

std::string encode_floors(const Floors& floors) {
  std::string out;
  append_numbers(out, {floors.log, floors.snapshots, floors.archive});
  return out;
}

Floors decode_floors(std::string_view bytes) {
  std::array<uint64_t, 3> fields{};
  return take_numbers(bytes, fields) ? Floors{fields[0], fields[1], fields[2]} : Floors();
}

std::string encode_checkpoints(const std::vector<Checkpoint>& checkpoints) {
  std::string out;
  for (const Checkpoint& each : checkpoints) {
    append_numbers(out,
                   {each.index, static_cast<uint64_t>(each.after_revision), each.changes_hash});
  }
  return out;
}

Result<std::vector<Checkpoint>> decode_checkpoints(std::string_view bytes) {
  std::vector<Checkpoint> checkpoints;
  while (!bytes.empty()) {
    std::array<uint64_t, 3> fields{};
    if (!take_numbers(bytes, fields)) return data_loss("invalid checkpoint");
    checkpoints.push_back({fields[0], static_cast<int64_t>(fields[1]), fields[2]});
  }
  return checkpoints;
}

std::string encode_delays(std::span<const Record> records) {
  std::string out;
  uint64_t earliest_ms = 0;
  for (const Record& record : records) {
    if (record.earliest_ms != earliest_ms)
      append_numbers(out, {0, record.index, record.earliest_ms});
    earliest_ms = record.earliest_ms;
  }
  if (earliest_ms != 0) append_numbers(out, {0, records.back().index + 1, 0});
  return out;
}

Result<std::vector<Checkpoint>> decode_trailer(std::string_view bytes, std::span<Record> records) {
  Result<std::vector<Checkpoint>> triples = decode_checkpoints(bytes);
  GATEHOUSE_RETURN_IF_ERROR(triples.status());
  auto record = records.begin();
  uint64_t earliest_ms = 0;
  for (const auto& [checkpoint_index, from_index, time_ms] : *triples) {
    if (checkpoint_index != 0) continue;
    for (; record != records.end() && record->index < static_cast<uint64_t>(from_index); ++record)
      record->earliest_ms = earliest_ms;
    earliest_ms = time_ms;
  }
  if (earliest_ms != 0) return data_loss("invalid delay");
  std::erase_if(*triples, [](const Checkpoint& each) { return each.index == 0; });
  return triples;
}

}  // namespace gatehouse::backup
