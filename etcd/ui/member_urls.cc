#include "etcd/ui/member_urls.h"

#include <google/protobuf/util/json_util.h>

#include <algorithm>
#include <charconv>

#include "common/codec/proto_struct.h"
#include "common/http/fields.h"
#include "proto/rpc.pb.h"

namespace gatehouse::ui {
namespace {

using google::protobuf::Value;

const Value& property(const Value& object, const std::string& name) {
  const auto& fields = object.struct_value().fields();
  const auto found = fields.find(name);
  return found == fields.end() ? Value::default_instance() : found->second;
}

bool describes(const Value& entry, const etcdserverpb::Member& member) {
  const Value& header = property(property(entry, "status"), "header");
  if (property(header, "member_id").string_value() == std::to_string(member.id())) return true;
  // A failure names the member by its hexadecimal ID or by an endpoint.
  const std::string& who = property(entry, "who").string_value();
  char hex[16];
  if (who == std::string(hex, std::to_chars(hex, hex + sizeof hex, member.id(), 16).ptr))
    return true;
  return std::any_of(member.clienturls().begin(), member.clienturls().end(), [&](const auto& url) {
    return !who.empty() && http::authority_of(url) == http::authority_of(who);
  });
}

}  // namespace

std::string add_member_urls(const std::string& body, std::string_view member_list) {
  etcdserverpb::MemberListResponse list;
  google::protobuf::Struct document;
  if (!list.ParseFromString(std::string(member_list)) ||
      !google::protobuf::util::JsonStringToMessage(body, &document).ok() ||
      !document.fields().contains("members")) {
    return body;
  }
  Value& entries = document.mutable_fields()->at("members");
  for (Value& entry : *entries.mutable_list_value()->mutable_values()) {
    for (const etcdserverpb::Member& member : list.members()) {
      if (!describes(entry, member)) continue;
      auto& fields = *entry.mutable_struct_value()->mutable_fields();
      fields["id"].set_string_value(std::to_string(member.id()));
      fields["name"].set_string_value(member.name());
      if (!member.clienturls().empty()) fields["url"].set_string_value(member.clienturls(0));
    }
  }
  std::string result;
  return google::protobuf::util::MessageToJsonString(document, &result).ok() ? result : body;
}

}  // namespace gatehouse::ui
