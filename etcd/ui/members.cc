#include "etcd/ui/members.h"

#include <chrono>

#include "common/codec/json_writer.h"

namespace gatehouse::ui {

std::string& MemberStatuses::next() {
  if (!items_.empty()) items_ += ',';
  return items_;
}

void MemberStatuses::add(std::string_view status, const std::optional<etcd::History>& history) {
  codec::JsonWriter json;
  json.begin_object().key("status").raw(status);
  if (history) {
    const auto now_ms =
        std::chrono::system_clock::now().time_since_epoch() / std::chrono::milliseconds(1);
    json.key("history").begin_object().field("id", etcd::history_id_text(history->id));
    json.field("description", etcd::describe_history(*history, static_cast<uint64_t>(now_ms)));
    json.end_object();
  }
  next() += json.end_object().take();
}

void MemberStatuses::add_failure(std::string_view who, std::string_view why) {
  codec::JsonWriter json(codec::JsonEscaping::kMinimal);
  next() += json.begin_object().field("who", who).field("error", why).end_object().take();
}

web::Answer MemberStatuses::answer() const {
  web::Answer answer;
  codec::JsonWriter json;
  json.begin_object().key("members").raw("[" + items_ + "]");
  if (!autopilot_.empty()) json.key("autopilot").raw(autopilot_);
  answer.body = json.end_object().take();
  answer.headers.add("cache-control", "no-store");
  return answer;
}

}  // namespace gatehouse::ui
