// What tests of DNS serve from: a tree of services by their names, and questions as bytes.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "common/base/check.h"
#include "common/codec/fixed.h"
#include "common/codec/proto_fields.h"
#include "proxy/host/dns/message.h"
#include "proxy/mirror/store.h"

namespace gatehouse::dns {

struct Written {
  std::string key;
  std::string value;
  int64_t lease = 0;
};

inline keys::Tree tree_of(const std::vector<Written>& pairs) {
  keys::Tree tree;
  for (const Written& pair : pairs) {
    std::string bytes;
    codec::append_bytes_field(bytes, 1, pair.key);
    codec::append_int64_field(bytes, 2, 5);
    codec::append_int64_field(bytes, 3, 5);
    codec::append_int64_field(bytes, 4, 1);
    codec::append_bytes_field(bytes, 5, pair.value);
    codec::append_int64_field(bytes, 6, pair.lease);
    tree.put(keys::EntryRef::parse(bytes));
  }
  return tree;
}

// The bytes of a query without EDNS.
inline std::string query_bytes(std::string_view name, Type type, uint16_t id = 0) {
  std::string bytes;
  for (const uint16_t word :
       {id, uint16_t{0x0100}, uint16_t{1}, uint16_t{0}, uint16_t{0}, uint16_t{0}}) {
    codec::append_big_endian(bytes, word);
  }
  const std::optional<Name> parsed = Name::parse(name);
  CHECK(parsed);
  bytes += parsed->wire();
  codec::append_big_endian(bytes, static_cast<uint16_t>(type));
  codec::append_big_endian(bytes, kInternet);
  return bytes;
}

}  // namespace gatehouse::dns
