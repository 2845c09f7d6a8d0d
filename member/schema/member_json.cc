#include "member/schema/member_json.h"

#include "common/base/ascii.h"
#include "common/base/utf8.h"
#include "common/codec/json_cursor.h"
#include "common/codec/json_writer.h"
#include "proto/raft.pb.h"

namespace gatehouse::schema {
namespace {

using codec::JsonCursor;
using codec::JsonString;
using codec::JsonWriter;

// Go folds case when it looks for a field.
constexpr auto names = ascii::equals_ignoring_case;

bool read_null(JsonCursor& cursor) { return cursor.peek() == 'n' && cursor.read_literal("null"); }

// The readers below return false when the text is bad or of another kind; null is as if the field
// were not there.
bool read(JsonCursor& cursor, std::string& out) {
  if (read_null(cursor)) return true;
  JsonString text;
  if (cursor.peek() != '"') return cursor.fail("a string was expected");
  if (!cursor.read_string(text)) return false;
  std::string scratch;
  out = replace_invalid_utf8(text.text(scratch));
  return true;
}

bool read(JsonCursor& cursor, bool& out) {
  if (read_null(cursor)) return true;
  const int next = cursor.peek();
  if (next != 't' && next != 'f') return cursor.fail("true or false was expected");
  out = next == 't';
  return cursor.read_literal(out ? "true" : "false");
}

bool read(JsonCursor& cursor, uint64_t& out) {
  if (read_null(cursor)) return true;
  const int next = cursor.peek();
  if (next < '0' || next > '9') return cursor.fail("a number was expected");
  std::string_view digits;
  if (!cursor.read_number(digits)) return false;
  const auto number = ascii::parse_integer<uint64_t>(digits);
  if (!number) return cursor.fail("an unsigned 64-bit number was expected");
  out = *number;
  return true;
}

bool read(JsonCursor& cursor, std::vector<std::string>& out) {
  if (read_null(cursor)) {
    out.clear();
    return true;
  }
  if (!cursor.take('[')) return false;
  out.clear();
  for (bool first = true; cursor.next_element(first);) {
    if (!read(cursor, out.emplace_back())) return false;
  }
  return !cursor.failed();
}

// Reads one object and nothing behind it. `field` reads the value of a field it knows (and returns
// true whether or not that went well), false when it knows none of this name.
template <typename Field>
void read_object(JsonCursor& cursor, int depth, const Field& field) {
  if (!cursor.take('{')) return;
  JsonString name;
  std::string scratch;
  for (bool first = true; cursor.next_member(first, name);) {
    if (!field(cursor, name.text(scratch)) && !cursor.failed()) cursor.skip_value(depth);
    if (cursor.failed()) return;
  }
}

void expect_end(JsonCursor& cursor) {
  if (!cursor.failed() && cursor.peek() != JsonCursor::kEnd) cursor.fail("more than one value");
}

template <typename Field>
Status read_object(std::string_view json, const Field& field) {
  JsonCursor cursor(json);
  read_object(cursor, 1, field);
  expect_end(cursor);
  return cursor.status();
}

void read_member(JsonCursor& cursor, int depth, ParsedMember& parsed) {
  Member& member = parsed.member;
  read_object(cursor, depth, [&](JsonCursor& at, std::string_view name) {
    // Should the value be bad, the cursor says so.
    if (names(name, "id")) return read(at, member.id), true;
    if (names(name, "peerURLs")) return read(at, member.peer_urls), true;
    if (names(name, "isLearner")) return read(at, member.is_learner), true;
    if (names(name, "name")) return read(at, member.name), true;
    if (names(name, "clientURLs")) return read(at, member.client_urls), true;
    if (names(name, "isPromote")) return read(at, parsed.is_promote), true;
    return false;
  });
}

JsonWriter& write_urls(JsonWriter& json, const std::vector<std::string>& urls) {
  if (urls.empty()) return json.null();
  json.begin_array();
  for (const std::string& url : urls) json.value(url);
  return json.end_array();
}

void write_raft_attributes(JsonWriter& json, const Member& member) {
  write_urls(json.key("peerURLs"), member.peer_urls);
  if (member.is_learner) json.field("isLearner", true);
}

void write_attributes(JsonWriter& json, const Member& member) {
  if (!member.name.empty()) json.field("name", member.name);
  if (!member.client_urls.empty()) write_urls(json.key("clientURLs"), member.client_urls);
}

}  // namespace

std::string member_json(const Member& member) {
  JsonWriter json;
  json.begin_object().field("id", member.id);
  write_raft_attributes(json, member);
  write_attributes(json, member);
  return json.end_object().take();
}

std::string promotion_json(uint64_t id) {
  JsonWriter json;
  json.begin_object().field("id", id).key("peerURLs").null().field("isPromote", true);
  return json.end_object().take();
}

std::string raft_attributes_json(const Member& member) {
  JsonWriter json;
  write_raft_attributes(json.begin_object(), member);
  return json.end_object().take();
}

std::string attributes_json(const Member& member) {
  JsonWriter json;
  write_attributes(json.begin_object(), member);
  return json.end_object().take();
}

Result<ParsedMember> parse_member(std::string_view json) {
  ParsedMember parsed;
  JsonCursor cursor(json);
  read_member(cursor, 1, parsed);
  expect_end(cursor);
  if (cursor.failed()) return cursor.status().with_context("member");
  return parsed;
}

Result<std::vector<Member>> parse_members(std::string_view json) {
  std::vector<Member> members;
  JsonCursor cursor(json);
  if (cursor.take('[')) {
    for (bool first = true; cursor.next_element(first);) {
      ParsedMember parsed;
      read_member(cursor, 2, parsed);
      if (cursor.failed()) break;
      members.push_back(std::move(parsed.member));
    }
  }
  expect_end(cursor);
  if (cursor.failed()) return cursor.status().with_context("members");
  return members;
}

std::string downgrade_json(const Downgrade& downgrade) {
  JsonWriter json;
  json.begin_object().field("target-version", downgrade.target).field("enabled", downgrade.enabled);
  return json.end_object().take();
}

Result<Downgrade> parse_downgrade(std::string_view json) {
  Downgrade downgrade;
  const Status status = read_object(json, [&](JsonCursor& cursor, std::string_view name) {
    if (names(name, "target-version")) return read(cursor, downgrade.target), true;
    if (names(name, "enabled")) return read(cursor, downgrade.enabled), true;
    return false;
  });
  if (!status.ok()) return status.with_context("downgrade");
  return downgrade;
}

std::string conf_state_json(const raftpb::ConfState& state) {
  JsonWriter json;
  json.begin_object();
  const auto append = [&json](std::string_view name, const auto& ids) {
    if (ids.empty()) return;
    json.key(name).begin_array();
    for (const uint64_t id : ids) json.value(id);
    json.end_array();
  };
  append("voters", state.voters());
  append("learners", state.learners());
  append("voters_outgoing", state.voters_outgoing());
  append("learners_next", state.learners_next());
  return json.field("auto_leave", state.auto_leave()).end_object().take();
}

}  // namespace gatehouse::schema
