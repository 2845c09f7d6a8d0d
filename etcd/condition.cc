#include "etcd/condition.h"

#include "common/codec/proto_fields.h"

namespace gatehouse::etcd {
namespace {

struct ConditionField {
  enum : uint32_t { kCause = 1, kStopsMember, kDescription, kRemedy, kInStatus = 1001 };
};

Condition decode_condition(std::string_view bytes) {
  Condition condition;
  for (codec::ProtoFields fields(bytes); fields.next();) {
    if (fields.number() == ConditionField::kStopsMember && fields.is_varint()) {
      condition.stops_member = fields.boolean();
    }
    if (!fields.is_bytes()) continue;
    if (fields.number() == ConditionField::kCause) condition.cause = fields.bytes();
    if (fields.number() == ConditionField::kDescription) condition.description = fields.bytes();
    if (fields.number() == ConditionField::kRemedy) condition.remedies.emplace_back(fields.bytes());
  }
  return condition;
}

}  // namespace

std::string Condition::text() const {
  std::string line = description;
  for (const std::string& remedy : remedies) line += ". " + remedy;
  return line;
}

void append_status_conditions(std::string& response, const std::vector<Condition>& conditions) {
  for (const Condition& condition : conditions) {
    std::string bytes;
    codec::append_bytes_field(bytes, ConditionField::kCause, condition.cause);
    codec::append_bool_field(bytes, ConditionField::kStopsMember, condition.stops_member);
    codec::append_bytes_field(bytes, ConditionField::kDescription, condition.description);
    for (const std::string& remedy : condition.remedies) {
      codec::append_bytes_field(bytes, ConditionField::kRemedy, remedy);
    }
    codec::append_bytes_field(response, ConditionField::kInStatus, bytes);
  }
}

std::vector<Condition> conditions_of_status(std::string_view response) {
  std::vector<Condition> conditions;
  for (codec::ProtoFields fields(response); fields.next();) {
    if (fields.number() == ConditionField::kInStatus && fields.is_bytes()) {
      conditions.push_back(decode_condition(fields.bytes()));
    }
  }
  return conditions;
}

}  // namespace gatehouse::etcd
