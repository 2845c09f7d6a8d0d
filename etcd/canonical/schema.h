// The fields of every request of etcd's client API, as compact tables that are built once from the
// descriptors of the .proto files.
//
// Any thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>
#include <vector>

namespace gatehouse::canonical {

struct Schema {
  static constexpr size_t kMaxFields = 16;

  enum class Type : uint8_t { kBool, kInt32, kInt64, kBytes, kString, kMessage };
  struct Field {
    uint32_t number = 0;
    Type type = Type::kBytes;
    bool repeated = false;
    bool in_oneof = false;            // a message has at most one oneof
    const Schema* message = nullptr;  // of kMessage

    bool is_integer() const { return type <= Type::kInt64; }
  };

  // Null for an unknown number.
  const Field* find(uint32_t number) const {
    if (number - 1 < fields.size() && fields[number - 1].number == number) {
      return &fields[number - 1];
    }
    for (const Field& field : fields) {
      if (field.number == number) return &field;
    }
    return nullptr;
  }

  std::vector<Field> fields;  // sorted by number
};

// By path ("/etcdserverpb.KV/Put"); null for a method that etcd does not have. The result is valid
// until the process exits.
const Schema* request_schema(std::string_view path);

}  // namespace gatehouse::canonical
