#include "etcd/usage/audit_entry.h"

#include <chrono>

#include "common/codec/json_writer.h"
#include "common/codec/rfc3339.h"
#include "etcd/usage/names.h"

namespace gatehouse::usage {

std::string audit_line(const AuditEntry& entry) {
  codec::JsonWriter json(codec::JsonEscaping::kLog);
  const auto optional = [&](std::string_view name, std::string_view text) {
    if (!text.empty()) json.field(name, printable(text.substr(0, RequestDetails::kMaxKeyBytes)));
  };
  json.begin_object()
      .field("time",
             codec::format_rfc3339<std::chrono::microseconds>(std::chrono::system_clock::now()))
      .field("address", printable(entry.address));
  if (const std::optional<LocalClient>& client = entry.local_client) {
    optional("program", client->program);
    if (client->pid != 0) json.field("pid", client->pid);
    optional("local_user", client->user);
  }
  optional("forwarded_for", entry.forwarded_for);
  optional("purpose", entry.purpose);
  optional("certificate", entry.certificate);
  json.field("user", printable(entry.user));
  optional("route", entry.route);
  optional("method", entry.method);
  json.key("keys").begin_array();
  for (const RequestDetails::Key& key : entry.request.keys) {
    json.begin_object();
    optional("op", key.op);
    json.field("key", printable(key.key));
    optional("range_end", key.range_end);
    json.end_object();
  }
  json.end_array();
  if (!entry.request.arguments.empty()) {
    json.key("arguments").begin_object();
    for (const auto& [name, text] : entry.request.arguments) optional(name, text);
    json.end_object();
  }
  if (entry.request.truncated) json.field("truncated", true);
  json.field("result", entry.result);
  optional("error", entry.error);
  if (entry.succeeded) json.field("succeeded", *entry.succeeded);
  if (entry.deleted) json.field("deleted", *entry.deleted);
  if (entry.revision != 0) json.field("revision", entry.revision);
  return json.end_object().take() + '\n';
}

std::string dropped_line(uint64_t count) {
  codec::JsonWriter json;
  json.begin_object()
      .field("time",
             codec::format_rfc3339<std::chrono::microseconds>(std::chrono::system_clock::now()))
      .field("dropped", count);
  return json.end_object().take() + '\n';
}

}  // namespace gatehouse::usage
