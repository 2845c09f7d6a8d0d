// What a member knows about the history of its data, what it tells its peers, and the rule by which
// two members refuse each other. The encodings are in format.md. Pure; any thread.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "etcd/history.h"
#include "member/membership/landmarks.h"

namespace gatehouse::membership {

// The context of a ConfChange that removes a member in order to admit its replacement.
inline constexpr std::string_view kReplacedContext = "replaced";

struct HistoryRecord {
  etcd::History history;
  // Random; identifies this data directory. 0 until a member first opens it.
  uint64_t directory = 0;
  // The directory began empty, and no cluster has accepted it yet.
  bool blank = false;
  // The last log entry that the restore or --force-new-cluster wrote.
  uint64_t start_index = 0;
  // hash_token() of the cluster's token.
  uint64_t token = 0;
  // By member ID, the directory that it last announced in the log. This exposes a peer whose
  // history is unknown, and proves to one that it shares this history.
  std::map<uint64_t, uint64_t> directories;
  // The latest IDs that were removed with kReplacedContext.
  std::vector<uint64_t> replaced;
  // The initial members that have never published themselves in this data, with any release.
  std::vector<uint64_t> unstarted;
  // The revision at which a restore, by any tool, began this log. It includes --bump-revision.
  // 0 if there was no restore, or if another program has run on the data since.
  int64_t restored_revision = 0;
  Landmarks landmarks;
  // Of the restored keys, users, roles and leases; a revision does not identify them. 0: unknown.
  uint64_t restored_checksum = 0;

  // 0 if the member has announced none.
  uint64_t directory_of(uint64_t member_id) const;

  friend bool operator==(const HistoryRecord&, const HistoryRecord&) = default;
};

std::string encode_record(const HistoryRecord& record);
std::optional<HistoryRecord> decode_record(std::string_view bytes);

// Of --initial-cluster-token; 0 for its default.
uint64_t hash_token(std::string_view token);

// The answer to GET /history.
struct HistoryReport {
  HistoryRecord record;
  uint64_t member_id = 0;
  uint64_t applied_index = 0;
  int64_t revision = 0;  // 0: the database cannot be read
  int64_t keys = 0;
  // The forced histories that this one does not yield to.
  std::vector<uint64_t> continued_beside;
  std::vector<uint64_t> voters;
  uint64_t term = 0;
  bool has_leader = false;
  // The cluster has had a leader since this term, without a long gap; 0: unknown.
  uint64_t led_since_term = 0;
};

std::string encode_report(const HistoryReport& report);
std::optional<HistoryReport> decode_report(std::string_view bytes);

// The part of a record that accompanies each request and stream from one member to another.
struct HistoryClaim {
  uint64_t sender = 0;
  uint64_t id = 0;
  etcd::History::Origin origin = etcd::History::Origin::kAdopted;
  etcd::History::Ancestor parent;
  bool blank = false;
  uint64_t directory = 0;
  uint64_t recipient_directory = 0;
  bool sender_unstarted = false;
  bool recipient_unstarted = false;
  int64_t restored_revision = 0;
  uint64_t restored_checksum = 0;
};

HistoryClaim make_claim(const HistoryRecord& record, uint64_t sender, uint64_t recipient);
std::string claim_text(const HistoryClaim& claim);
std::optional<HistoryClaim> parse_claim(std::string_view text);

// Whether two members' claims to each other show that their data must not meet. Symmetric.
bool in_conflict(const HistoryClaim& a, const HistoryClaim& b);
bool in_conflict(const HistoryReport& a, const HistoryReport& b);

// An addition to the entry by which a member publishes its name and client URLs. etcd and earlier
// releases skip it as an unknown field.
struct Announcement {
  uint64_t member_id = 0;  // of the entry; not encoded
  uint64_t directory = 0;
  etcd::History proposal;  // unknown: none
  bool adopting = false;   // only the proposer may accept the proposal
};

// To be appended to an encoded ClusterMemberAttrSetRequest.
std::string encode_announcement(const Announcement& announcement);
// Nothing if that request has none.
std::optional<Announcement> find_announcement(std::string_view request);

}  // namespace gatehouse::membership
