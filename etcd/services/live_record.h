// LiveRecord: the value of a key that DNS is served from, in the format of SkyDNS and of CoreDNS's
// etcd plugin:
//
//   {"host":"10.0.0.1","port":8080,"priority":10,"weight":100,"text":"…","ttl":60,"group":"blue",
//    "mail":false,"targetstrip":0,"tags":["eu"],"meta":{"version":"2.1"},"keep":600}
//
// Any field may be missing or null. As in Go, names are case-insensitive, unknown fields are
// ignored, and zero means the default. A number may be quoted, as in CoreDNS's examples.
//
// Without "host", the address may be in "Addr", as etcd's naming/endpoints package writes it. The
// whole value may also be host:port, as go-zero writes it. Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/status.h"
#include "common/codec/json_value.h"

namespace gatehouse::etcd {

struct LiveRecord {
  // Any host can write a record that all others parse, so a larger one is invalid.
  static constexpr size_t kMaxBytes = size_t{256} * 1024;
  static constexpr size_t kMaxTags = 8192;
  static constexpr uint32_t kMaxKeepS = 24 * 3600;

  std::string host;  // an IP address, a name, or empty
  uint16_t port = 0;
  uint16_t priority = 10;
  uint32_t weight = 100;  // among the records of its priority
  std::string text;
  uint32_t ttl_s = 300;
  std::string group;  // see proxy/host/dns/directory.h
  bool mail = false;
  uint32_t target_strip = 0;  // labels to remove from the name that an address gets from its key
  std::vector<std::string> tags;
  std::map<std::string, std::string> meta;
  std::string owner;    // see records.h
  uint32_t keep_s = 0;  // see proxy/host/sources/kept_instances.h
  // It has every field that a proxy always writes: priority, weight, ttl and, with a port, "Addr".
  bool in_proxys_form = false;
};

// If a field is invalid, the error names it and `record` has the other fields. If the value has none
// of these forms or exceeds a limit, `record` has no fields.
Status read_live_record(std::string_view value, LiveRecord& record);

// The members of a "meta" object that are strings.
std::map<std::string, std::string> read_meta(const codec::JsonValue& object);

}  // namespace gatehouse::etcd
