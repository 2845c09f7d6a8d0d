#include "etcd/history.h"

#include <algorithm>
#include <utility>

#include "common/base/hex.h"
#include "common/codec/proto_fields.h"

namespace gatehouse::etcd {
namespace {

struct HistoryField {
  enum : uint32_t { kId = 1, kStart, kOrigin, kAncestor, kInStatus = 1000 };
};
struct AncestorField {
  enum : uint32_t { kId = 1, kRevision, kTerm };
};

bool decode_ancestor(std::string_view bytes, History::Ancestor& ancestor) {
  codec::ProtoFields fields(bytes);
  while (fields.next()) {
    if (!fields.is_varint()) continue;
    if (fields.number() == AncestorField::kId) ancestor.id = fields.uint64();
    if (fields.number() == AncestorField::kRevision) ancestor.revision = fields.int64();
    if (fields.number() == AncestorField::kTerm) ancestor.term = fields.uint64();
  }
  return fields.ok();
}

std::string history_age(uint64_t seconds) {
  constexpr std::pair<uint64_t, const char*> kUnits[] = {
      {86'400, " days"}, {3'600, " hours"}, {60, " minutes"}};
  for (const auto& [length, name] : kUnits) {
    if (seconds >= 2 * length) return std::to_string(seconds / length) + name;
  }
  return std::to_string(seconds) + (seconds == 1 ? " second" : " seconds");
}

}  // namespace

const History::Ancestor* History::find_ancestor(uint64_t ancestor_id) const {
  const auto found = std::ranges::find(ancestors, ancestor_id, &Ancestor::id);
  return ancestor_id == 0 || found == ancestors.end() ? nullptr : &*found;
}

History History::child(Origin how, int64_t revision) const {
  History next{0, 0, how, ancestors};
  next.ancestors.insert(next.ancestors.begin(), {id, revision});
  if (next.ancestors.size() > kMaxAncestors) next.ancestors.resize(kMaxAncestors);
  return next;
}

std::string encode_history(const History& history) {
  std::string out;
  codec::append_uint64_field(out, HistoryField::kId, history.id);
  codec::append_uint64_field(out, HistoryField::kStart, history.start_unix_ms);
  codec::append_uint64_field(out, HistoryField::kOrigin, static_cast<uint64_t>(history.origin));
  for (const History::Ancestor& ancestor : history.ancestors) {
    std::string bytes;
    codec::append_uint64_field(bytes, AncestorField::kId, ancestor.id);
    codec::append_int64_field(bytes, AncestorField::kRevision, ancestor.revision);
    if (ancestor.term != 0) codec::append_uint64_field(bytes, AncestorField::kTerm, ancestor.term);
    codec::append_bytes_field(out, HistoryField::kAncestor, bytes);
  }
  return out;
}

std::optional<History> decode_history(std::string_view bytes) {
  History history;
  codec::ProtoFields fields(bytes);
  while (fields.next()) {
    if (fields.number() == HistoryField::kAncestor && fields.is_bytes() &&
        history.ancestors.size() < History::kMaxAncestors &&
        !decode_ancestor(fields.bytes(), history.ancestors.emplace_back())) {
      return std::nullopt;
    }
    if (!fields.is_varint()) continue;
    if (fields.number() == HistoryField::kId) history.id = fields.uint64();
    if (fields.number() == HistoryField::kStart) history.start_unix_ms = fields.uint64();
    if (fields.number() == HistoryField::kOrigin &&
        fields.uint64() <= static_cast<uint64_t>(History::Origin::kForced)) {
      history.origin = static_cast<History::Origin>(fields.uint64());
    }
  }
  if (!fields.ok()) return std::nullopt;
  return history;
}

std::string history_id_text(uint64_t id) { return id == 0 ? "unknown" : to_hex(id, 16); }

std::string describe_history(const History& history, uint64_t now_unix_ms) {
  constexpr const char* kOrigins[] = {", adopted", ", founded", ", restored", ", forced"};
  std::string text = history_id_text(history.id);
  if (!history.known() && history.origin == History::Origin::kAdopted) return text;
  text += kOrigins[static_cast<size_t>(history.origin)];
  if (history.known()) {
    const uint64_t age_ms = now_unix_ms - std::min(now_unix_ms, history.start_unix_ms);
    text += " " + history_age(age_ms / 1000) + " ago";
  }
  if (history.ancestors.empty()) return text;
  const History::Ancestor& parent = history.ancestors.front();
  if (parent.id != 0) text += " from " + history_id_text(parent.id);
  return text + " at revision " + std::to_string(parent.revision);
}

void append_status_history(std::string& response, const History& history) {
  codec::append_bytes_field(response, HistoryField::kInStatus, encode_history(history));
}

std::optional<History> history_of_status(std::string_view response) {
  codec::ProtoFields fields(response);
  while (fields.next()) {
    if (fields.number() == HistoryField::kInStatus && fields.is_bytes()) {
      return decode_history(fields.bytes());
    }
  }
  return std::nullopt;
}

}  // namespace gatehouse::etcd
