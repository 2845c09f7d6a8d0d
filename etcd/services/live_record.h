// LiveRecord: the value of a key that DNS is served from, in the format of SkyDNS and of CoreDNS's
// etcd plugin:
//
//   {"host":"10.0.0.1","port":8080,"priority":10,"weight":100,"text":"…","ttl":60,"group":"blue",
//    "mail":false,"targetstrip":0,"tags":["eu"],"meta":{"version":"2.1"}}
//
// Any field may be missing or null. As in Go, names are case-insensitive, unknown fields are
// ignored, and zero means the default. A number may be quoted, as in CoreDNS's examples. Pure.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/status.h"
#include "etcd/transcode/json_value.h"

namespace gatehouse::etcd {

struct LiveRecord {
  std::string host;  // an IP address, a name, or empty
  uint16_t port = 0;
  uint16_t priority = 10;
  uint32_t weight = 100;  // among the records of its priority
  std::string text;
  uint32_t ttl_s = 300;
  std::string group;  // see proxy/dns/directory.h
  bool mail = false;
  uint32_t target_strip = 0;  // labels to remove from the name that an address gets from its key
  std::vector<std::string> tags;
  std::map<std::string, std::string> meta;
  std::string owner;  // see records.h
};

// Listings show numbers among tags and metadata. DNS and templates use only strings.
enum class Numbers : uint8_t { kSkip, kAsText };

// `value` may be as an editor saves a file (saved_text.h). If a field is invalid, the error names
// it and `record` has the other fields. If the value is not a JSON object, `record` has none.
Status read_live_record(std::string_view value, LiveRecord& record,
                        Numbers numbers = Numbers::kSkip);

// The members of a "meta" object.
std::map<std::string, std::string> read_meta(const transcode::JsonValue& object, Numbers numbers);

}  // namespace gatehouse::etcd
