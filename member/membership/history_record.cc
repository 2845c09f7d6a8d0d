#include "member/membership/history_record.h"

#include <algorithm>
#include <array>
#include <charconv>

#include "common/base/hex.h"
#include "common/codec/proto_fields.h"
#include "member/membership/ids.h"
#include "member/schema/member_json.h"

namespace gatehouse::membership {
namespace {

using Origin = etcd::History::Origin;

struct RecordField {
  enum : uint32_t {
    kHistory = 1,
    kDirectory,
    kBlank,
    kStartIndex,
    kToken,
    kPeer,
    kReplaced,
    kUnstarted,
    kRestoredRevision,
    kLandmarks,
    kRestoredChecksum
  };
};
struct ReportField {
  enum : uint32_t {
    kMemberId = 32,
    kAppliedIndex,
    kRevision,
    kKeys,
    kContinuedBeside,
    kVoter,
    kTerm,
    kHasLeader,
    kLedSinceTerm
  };
};
struct AnnouncementField {
  enum : uint32_t { kMemberId = 1, kDirectory = 1000, kProposal, kAdopting };
};

bool take_history(std::string_view bytes, etcd::History& history) {
  const std::optional<etcd::History> decoded = etcd::decode_history(bytes);
  if (decoded) history = *decoded;
  return decoded.has_value();
}

// Whether data without a history ID cannot belong with that of `other`.
bool excludes(const HistoryClaim& unnamed, const HistoryClaim& other) {
  if (unnamed.id != 0) return false;
  // Raft would not notice: a founder's log begins with the same entries as a restored one.
  if (unnamed.blank) {
    return unnamed.origin == Origin::kFounded &&
           (other.origin == Origin::kRestored || other.restored_revision > 1);
  }
  const bool is_parent = other.id != 0 && other.id == unnamed.parent.id;
  if (unnamed.origin == Origin::kRestored) {
    if (is_parent || other.origin == Origin::kFounded || other.origin == Origin::kForced)
      return true;
    if (other.origin == Origin::kRestored &&
        (unnamed.parent.revision != other.parent.revision ||
         etcd::histories_differ(unnamed.parent.id, other.parent.id))) {
      return true;
    }
  }
  if (is_parent) return false;  // the member was rolled back, and is upgraded again
  // Its data shows that it has served a cluster, but it has never run in the other's.
  if (unnamed.origin == Origin::kAdopted && !unnamed.sender_unstarted &&
      other.recipient_unstarted && other.id != 0 && !other.blank &&
      other.origin != Origin::kAdopted) {
    return true;
  }
  return other.recipient_directory != 0 && other.recipient_directory != unnamed.directory;
}

// Whether `other` cannot descend from the same restore. All logs of a configuration begin with the
// same entries, so Raft would replay one on the data of another. This needs no history ID, which
// exists only after an election.
bool restore_excludes(const HistoryClaim& restored, const HistoryClaim& other) {
  if (restored.restored_revision == 0 || other.blank) return false;
  if (restored.id != 0 && (restored.id == other.id || restored.id == other.parent.id)) return false;
  if (etcd::histories_differ(restored.restored_checksum, other.restored_checksum)) return true;
  if (other.restored_revision != 0) return other.restored_revision != restored.restored_revision;
  // It may be a part of this restore that began under etcd, unless it remembers having run with
  // this member, and this member does not.
  if (other.recipient_unstarted || other.recipient_directory == restored.directory) return false;
  return restored.sender_unstarted || (restored.recipient_unstarted && !other.sender_unstarted);
}

}  // namespace

uint64_t HistoryRecord::directory_of(uint64_t member_id) const {
  const auto found = directories.find(member_id);
  return found == directories.end() ? 0 : found->second;
}

std::string encode_record(const HistoryRecord& record) {
  std::string out;
  codec::append_bytes_field(out, RecordField::kHistory, etcd::encode_history(record.history));
  codec::append_uint64_field(out, RecordField::kDirectory, record.directory);
  codec::append_bool_field(out, RecordField::kBlank, record.blank);
  codec::append_uint64_field(out, RecordField::kStartIndex, record.start_index);
  codec::append_uint64_field(out, RecordField::kToken, record.token);
  for (const auto& [id, directory] : record.directories) {
    std::string pair;
    codec::append_big_endian(pair, id);
    codec::append_big_endian(pair, directory);
    codec::append_bytes_field(out, RecordField::kPeer, pair);
  }
  for (const uint64_t id : record.replaced)
    codec::append_uint64_field(out, RecordField::kReplaced, id);
  for (const uint64_t id : record.unstarted)
    codec::append_uint64_field(out, RecordField::kUnstarted, id);
  codec::append_int64_field(out, RecordField::kRestoredRevision, record.restored_revision);
  codec::append_bytes_field(out, RecordField::kLandmarks, encode_landmarks(record.landmarks));
  codec::append_uint64_field(out, RecordField::kRestoredChecksum, record.restored_checksum);
  return out;
}

std::optional<HistoryRecord> decode_record(std::string_view bytes) {
  HistoryRecord record;
  codec::ProtoFields fields(bytes);
  while (fields.next()) {
    const uint32_t number = fields.number();
    if (fields.is_varint() && fields.uint64() != 0) {
      if (number == RecordField::kDirectory) record.directory = fields.uint64();
      if (number == RecordField::kBlank) record.blank = true;
      if (number == RecordField::kStartIndex) record.start_index = fields.uint64();
      if (number == RecordField::kToken) record.token = fields.uint64();
      if (number == RecordField::kReplaced) record.replaced.push_back(fields.uint64());
      if (number == RecordField::kUnstarted) record.unstarted.push_back(fields.uint64());
      if (number == RecordField::kRestoredRevision) record.restored_revision = fields.int64();
      if (number == RecordField::kRestoredChecksum) record.restored_checksum = fields.uint64();
    } else if (fields.is_bytes() && number == RecordField::kLandmarks) {
      record.landmarks = decode_landmarks(fields.bytes());
    } else if (fields.is_bytes() && number == RecordField::kHistory) {
      if (!take_history(fields.bytes(), record.history)) return std::nullopt;
    } else if (fields.is_bytes() && number == RecordField::kPeer) {
      if (fields.bytes().size() != 2 * sizeof(uint64_t)) return std::nullopt;
      const char* pair = fields.bytes().data();
      record.directories[codec::load_big_endian<uint64_t>(pair)] =
          codec::load_big_endian<uint64_t>(pair + sizeof(uint64_t));
    }
  }
  if (!fields.ok()) return std::nullopt;
  return record;
}

uint64_t hash_token(std::string_view token) {
  return token == "etcd-cluster" ? 0 : member_id({}, token);
}

std::string encode_report(const HistoryReport& report) {
  std::string out = encode_record(report.record);
  codec::append_uint64_field(out, ReportField::kMemberId, report.member_id);
  codec::append_uint64_field(out, ReportField::kAppliedIndex, report.applied_index);
  codec::append_int64_field(out, ReportField::kRevision, report.revision);
  codec::append_int64_field(out, ReportField::kKeys, report.keys);
  for (const uint64_t id : report.continued_beside)
    codec::append_uint64_field(out, ReportField::kContinuedBeside, id);
  for (const uint64_t id : report.voters) codec::append_uint64_field(out, ReportField::kVoter, id);
  codec::append_uint64_field(out, ReportField::kTerm, report.term);
  codec::append_bool_field(out, ReportField::kHasLeader, report.has_leader);
  codec::append_uint64_field(out, ReportField::kLedSinceTerm, report.led_since_term);
  return out;
}

std::optional<HistoryReport> decode_report(std::string_view bytes) {
  const std::optional<HistoryRecord> record = decode_record(bytes);
  if (!record) return std::nullopt;
  HistoryReport report{*record};
  codec::ProtoFields fields(bytes);
  while (fields.next()) {
    if (!fields.is_varint()) continue;
    if (fields.number() == ReportField::kMemberId) report.member_id = fields.uint64();
    if (fields.number() == ReportField::kAppliedIndex) report.applied_index = fields.uint64();
    if (fields.number() == ReportField::kRevision) report.revision = fields.int64();
    if (fields.number() == ReportField::kKeys) report.keys = fields.int64();
    if (fields.number() == ReportField::kContinuedBeside && fields.uint64() != 0)
      report.continued_beside.push_back(fields.uint64());
    if (fields.number() == ReportField::kVoter && fields.uint64() != 0)
      report.voters.push_back(fields.uint64());
    if (fields.number() == ReportField::kTerm) report.term = fields.uint64();
    if (fields.number() == ReportField::kHasLeader) report.has_leader = fields.boolean();
    if (fields.number() == ReportField::kLedSinceTerm) report.led_since_term = fields.uint64();
  }
  if (report.member_id == 0) return std::nullopt;
  return report;
}

HistoryClaim make_claim(const HistoryRecord& record, uint64_t sender, uint64_t recipient) {
  const etcd::History& history = record.history;
  const auto parent = history.ancestors.empty() ? etcd::History::Ancestor() : history.ancestors[0];
  return {sender,
          history.id,
          history.origin,
          parent,
          record.blank,
          record.directory,
          record.directory_of(recipient),
          std::ranges::count(record.unstarted, sender) != 0,
          std::ranges::count(record.unstarted, recipient) != 0,
          record.restored_revision,
          record.restored_checksum};
}

std::string claim_text(const HistoryClaim& claim) {
  std::string text;
  for (const uint64_t number :
       {claim.sender, claim.id, static_cast<uint64_t>(claim.origin), claim.parent.id,
        static_cast<uint64_t>(claim.parent.revision), static_cast<uint64_t>(claim.blank),
        claim.directory, claim.recipient_directory, static_cast<uint64_t>(claim.sender_unstarted),
        static_cast<uint64_t>(claim.recipient_unstarted),
        static_cast<uint64_t>(claim.restored_revision), claim.restored_checksum}) {
    text.append(text.empty() ? "" : ".").append(to_hex(number));
  }
  return text;
}

std::optional<HistoryClaim> parse_claim(std::string_view text) {
  std::array<uint64_t, 12> numbers{};
  for (uint64_t& number : numbers) {
    if (text.empty() && &number == &numbers.back()) break;  // it is optional
    const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number, 16);
    if (error != std::errc()) return std::nullopt;
    text.remove_prefix(static_cast<size_t>(end - text.data()));
    if (text.starts_with('.')) text.remove_prefix(1);
  }
  const auto [sender, id, origin, parent, revision, blank, directory, recipient, sender_unstarted,
              recipient_unstarted, restored_revision, restored_checksum] = numbers;
  return HistoryClaim{sender,
                      id,
                      static_cast<Origin>(origin),
                      {parent, static_cast<int64_t>(revision)},
                      blank != 0,
                      directory,
                      recipient,
                      sender_unstarted != 0,
                      recipient_unstarted != 0,
                      static_cast<int64_t>(restored_revision),
                      restored_checksum};
}

bool in_conflict(const HistoryClaim& a, const HistoryClaim& b) {
  return etcd::histories_differ(a.id, b.id) || excludes(a, b) || excludes(b, a) ||
         restore_excludes(a, b) || restore_excludes(b, a);
}

bool in_conflict(const HistoryReport& a, const HistoryReport& b) {
  return in_conflict(make_claim(a.record, a.member_id, b.member_id),
                     make_claim(b.record, b.member_id, a.member_id));
}

std::string encode_announcement(const Announcement& announcement) {
  std::string out;
  codec::append_uint64_field(out, AnnouncementField::kDirectory, announcement.directory);
  if (!announcement.proposal.known()) return out;
  codec::append_bytes_field(out, AnnouncementField::kProposal,
                            etcd::encode_history(announcement.proposal));
  codec::append_bool_field(out, AnnouncementField::kAdopting, announcement.adopting);
  return out;
}

std::optional<Announcement> find_announcement(std::string_view request) {
  Announcement found;
  codec::ProtoFields fields(request);
  while (fields.next()) {
    if (fields.is_varint()) {
      if (fields.number() == AnnouncementField::kMemberId) found.member_id = fields.uint64();
      if (fields.number() == AnnouncementField::kDirectory) found.directory = fields.uint64();
      if (fields.number() == AnnouncementField::kAdopting) found.adopting = fields.boolean();
    } else if (fields.is_bytes() && fields.number() == AnnouncementField::kProposal &&
               !take_history(fields.bytes(), found.proposal)) {
      return std::nullopt;
    }
  }
  if (!fields.ok() || found.directory == 0) return std::nullopt;
  return found;
}

}  // namespace gatehouse::membership
