#include "etcd/ui/member_urls.h"

#include <algorithm>

#include "common/base/hex.h"
#include "common/codec/json_value.h"
#include "common/codec/json_writer.h"
#include "common/http/fields.h"
#include "proto/rpc.pb.h"

namespace gatehouse::ui {
namespace {

using codec::JsonValue;

bool describes(const JsonValue& entry, const etcdserverpb::Member& member) {
  if (entry["status"]["header"]["member_id"].text() == std::to_string(member.id())) return true;
  // A failure names the member by its hexadecimal ID or by an endpoint.
  const std::string who = entry["who"].text();
  if (who == to_hex(member.id())) return true;
  return std::any_of(member.clienturls().begin(), member.clienturls().end(), [&](const auto& url) {
    return !who.empty() && http::authority_of(url) == http::authority_of(who);
  });
}

}  // namespace

std::string add_member_urls(const std::string& body, std::string_view member_list) {
  etcdserverpb::MemberListResponse list;
  const Result<JsonValue> document = JsonValue::parse_object(body);
  if (!list.ParseFromString(std::string(member_list)) || !document.ok() ||
      (*document)["members"].is_null()) {
    return body;
  }
  codec::JsonWriter json;
  const auto copy = [&](std::string_view name, const JsonValue& value) {
    if (name != "members" && name != "id" && name != "name" && name != "url")
      json.key(name).raw(value.raw());
  };
  json.begin_object().key("members").begin_array();
  for (const JsonValue& entry : (*document)["members"].elements()) {
    json.begin_object();
    entry.visit_members(copy);
    for (const etcdserverpb::Member& member : list.members()) {
      if (!describes(entry, member)) continue;
      json.field("id", std::to_string(member.id())).field("name", member.name());
      if (!member.clienturls().empty()) json.field("url", member.clienturls(0));
      break;
    }
    json.end_object();
  }
  json.end_array();
  document->visit_members(copy);
  return json.end_object().take();
}

}  // namespace gatehouse::ui
