#include "tests/fuzz/ports/seeds.h"

#include <google/protobuf/descriptor.h>
#include <google/protobuf/message.h>
#include <google/protobuf/util/json_util.h>

#include <algorithm>
#include <memory>
#include <set>

#include "common/base/check.h"
#include "etcd/access/http_routes.h"
#include "etcd/rpcs.h"
#include "tests/fuzz/ports/exchanges.h"
#include "tests/sim/system/wrap.h"

namespace gatehouse::port_fuzzing {
namespace {

using google::protobuf::FieldDescriptor;
using google::protobuf::Message;

std::set<std::string>* route_paths = nullptr;  // while route_seeds() collects them

// Gives a field a plausible value. Of a nested message, one field is set, chosen by `variant`.
// NOLINTNEXTLINE(misc-no-recursion): `depth` limits it
void fill(Message& message, const FieldDescriptor& field, int variant, int depth = 0) {
  const google::protobuf::Reflection& access = *message.GetReflection();
  const bool list = field.is_repeated();
  switch (field.cpp_type()) {
    case FieldDescriptor::CPPTYPE_MESSAGE: {
      Message& nested =
          *(list ? access.AddMessage(&message, &field) : access.MutableMessage(&message, &field));
      const int count = field.message_type()->field_count();
      if (count == 0 || depth == 3) return;
      fill(nested, *field.message_type()->field(variant % count), variant / count, depth + 1);
      const FieldDescriptor* const key = field.message_type()->FindFieldByName("key");
      if (key != nullptr) fill(nested, *key, 0, depth + 1);
      return;
    }
    case FieldDescriptor::CPPTYPE_STRING: {
      const std::string text = field.name() == "range_end" ? "/l" : "/k";
      return list ? access.AddString(&message, &field, text)
                  : access.SetString(&message, &field, text);
    }
    case FieldDescriptor::CPPTYPE_INT64:
      return list ? access.AddInt64(&message, &field, 2) : access.SetInt64(&message, &field, 2);
    case FieldDescriptor::CPPTYPE_UINT64:
      return list ? access.AddUInt64(&message, &field, 2) : access.SetUInt64(&message, &field, 2);
    case FieldDescriptor::CPPTYPE_BOOL:
      return list ? access.AddBool(&message, &field, true) : access.SetBool(&message, &field, true);
    case FieldDescriptor::CPPTYPE_ENUM:
      return list ? access.AddEnumValue(&message, &field, 1)
                  : access.SetEnumValue(&message, &field, 1);
    default:
      return;
  }
}

void add_request(const etcd::Rpc& rpc, const Message& request, std::vector<std::string>& seeds) {
  seeds.push_back("gPOST " + std::string(rpc.path) + "\n\n" + request.SerializeAsString());
  if (rpc.rest_path.empty()) return;
  std::string json;
  CHECK(google::protobuf::util::MessageToJsonString(request, &json).ok());
  seeds.push_back("1POST /v3" + std::string(rpc.rest_path) + "\n\n" + json);
}

void add_requests(const etcd::Rpc& rpc, std::vector<std::string>& seeds) {
  const std::string name = std::string(rpc.service()) + "." + std::string(rpc.name());
  const auto* method = google::protobuf::DescriptorPool::generated_pool()->FindMethodByName(name);
  if (method == nullptr) {
    seeds.push_back("gPOST " + std::string(rpc.path) + "\n\n\x08\x01");
    return;
  }
  const google::protobuf::Descriptor& type = *method->input_type();
  const Message& empty =
      *google::protobuf::MessageFactory::generated_factory()->GetPrototype(&type);
  add_request(rpc, empty, seeds);
  for (int i = 0; i < type.field_count(); ++i) {
    const FieldDescriptor& field = *type.field(i);
    const int variants = field.message_type() != nullptr ? field.message_type()->field_count() : 1;
    for (int variant = 0; variant < std::max(variants, 1); ++variant) {
      const std::unique_ptr<Message> request(empty.New());
      if (i > 0) fill(*request, *type.field(0), 0);  // usually a required key, name or ID
      fill(*request, field, variant);
      add_request(rpc, *request, seeds);
    }
    if (!rpc.rest_path.empty()) {
      seeds.push_back("cPOST /v3" + std::string(rpc.rest_path) + "?" + std::string(field.name()) +
                      "=1\n\n{\"unknown\":[0.5e-3,null,\"\\u00e9\"]}");
    }
  }
}

}  // namespace

// A route table looks each of its own paths up when it is constructed.
// clang-format off
WRAP("_ZNK9gatehouse4etcd9HttpRoute7matchesESt17basic_string_viewIcSt11char_traitsIcEE",
     bool, matches, const etcd::HttpRoute* route, std::string_view path) {
  if (route_paths != nullptr) route_paths->emplace(path);
  return real_matches(route, path);
}
// clang-format on

std::vector<std::string> rpc_seeds() {
  std::vector<std::string> seeds;
  for (const etcd::Rpc& rpc : etcd::all_rpcs()) add_requests(rpc, seeds);
  for (const etcd::Rpc& rpc : etcd::extension_rpcs()) add_requests(rpc, seeds);
  return seeds;
}

std::vector<std::string> route_seeds(Program program) {
  std::set<std::string> paths;
  route_paths = &paths;
  static_cast<void>(Nodes(program));
  route_paths = nullptr;
  std::vector<std::string> seeds;
  for (const std::string& path : paths) {
    const std::string get = "GET " + path + "?key=/k&limit=1\naccept-encoding: gzip\n\n";
    for (const char* encoding : {"1", "2"}) {
      seeds.push_back(encoding + get);
      seeds.push_back("r" + encode_exchanges(seeds.back()).front());
    }
    for (const char* method : {"1POST ", "cPUT ", "2DELETE ", "1HEAD ", "1OPTIONS "}) {
      seeds.push_back(method + path + "\norigin: http://localhost\n\n{\"name\":\"a\"}");
    }
  }
  return seeds;
}

}  // namespace gatehouse::port_fuzzing
