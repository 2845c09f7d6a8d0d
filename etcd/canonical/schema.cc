#include "etcd/canonical/schema.h"

#include <google/protobuf/descriptor.h>

#include <algorithm>
#include <map>
#include <string>

#include "common/base/check.h"
#include "proto/rpc.pb.h"
#include "proto/v3election.pb.h"
#include "proto/v3lock.pb.h"

namespace gatehouse::canonical {

namespace {

using google::protobuf::Descriptor;
using google::protobuf::FieldDescriptor;

Schema::Type type_of(const FieldDescriptor& field) {
  switch (field.type()) {
    case FieldDescriptor::TYPE_BOOL:
      return Schema::Type::kBool;
    case FieldDescriptor::TYPE_ENUM:
    case FieldDescriptor::TYPE_INT32:
      return Schema::Type::kInt32;
    case FieldDescriptor::TYPE_INT64:
    case FieldDescriptor::TYPE_UINT64:
      return Schema::Type::kInt64;
    case FieldDescriptor::TYPE_BYTES:
      return Schema::Type::kBytes;
    case FieldDescriptor::TYPE_STRING:
      return Schema::Type::kString;
    default:
      CHECK_MSG(field.type() == FieldDescriptor::TYPE_MESSAGE && !field.is_map(),
                "a request has a field type without a canonical encoding");
      return Schema::Type::kMessage;
  }
}

class Schemas {
 public:
  Schemas() {
    for (const auto* file : {etcdserverpb::PutRequest::descriptor()->file(),
                             v3lockpb::LockRequest::descriptor()->file(),
                             v3electionpb::CampaignRequest::descriptor()->file()}) {
      for (int i = 0; i < file->service_count(); ++i) add_service(*file->service(i));
    }
  }

  const Schema* find(std::string_view path) const {
    const auto found = by_path_.find(path);
    return found == by_path_.end() ? nullptr : found->second;
  }

 private:
  void add_service(const google::protobuf::ServiceDescriptor& service) {
    for (int i = 0; i < service.method_count(); ++i) {
      const auto& method = *service.method(i);
      by_path_["/" + std::string(service.full_name()) + "/" + std::string(method.name())] =
          add(*method.input_type());
    }
  }

  const Schema* add(const Descriptor& message) {
    const auto [at, added] = by_message_.try_emplace(&message);
    Schema& schema = at->second;
    if (!added) return &schema;
    for (int i = 0; i < message.field_count(); ++i) {
      const FieldDescriptor& field = *message.field(i);
      const Descriptor* const nested = field.message_type();
      schema.fields.push_back({static_cast<uint32_t>(field.number()), type_of(field),
                               field.is_repeated(), field.containing_oneof() != nullptr,
                               nested != nullptr ? add(*nested) : nullptr});
    }
    CHECK(schema.fields.size() <= Schema::kMaxFields && message.oneof_decl_count() <= 1);
    std::sort(schema.fields.begin(), schema.fields.end(),
              [](const auto& a, const auto& b) { return a.number < b.number; });
    return &schema;
  }

  std::map<const Descriptor*, Schema> by_message_;
  std::map<std::string, const Schema*, std::less<>> by_path_;
};

}  // namespace

const Schema* request_schema(std::string_view path) {
  static const Schemas* const schemas = new Schemas;
  return schemas->find(path);
}

}  // namespace gatehouse::canonical
