// Service: the value of a key that DNS is served from, as SkyDNS and CoreDNS's etcd plugin have it:
//
//   {"host":"10.0.0.1","port":8080,"priority":10,"weight":100,"text":"…","ttl":60,"group":"blue",
//    "mail":false,"targetstrip":0,"tags":["eu"],"meta":{"version":"2.1"}}
//
// All fields may be missing, or null. As in Go, the case of their names does not matter and others
// are ignored; a number may stand in quotes, as it does in CoreDNS's examples.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/result.h"
#include "proxy/dns/name.h"

namespace gatehouse::dns {

struct Service {
  // The host: an address of 4 or 16 bytes, a name, or neither.
  std::string address;
  std::optional<Name> name;
  uint16_t port = 0;
  uint16_t priority = 10;
  uint32_t weight = 100;  // beside others of its priority
  std::string text;
  uint32_t ttl_s = 300;
  // Of those that answer for a name together: directory.h.
  std::string group;
  bool mail = false;
  // Labels to leave out on the left of the name that an address gets from its key.
  uint32_t target_strip = 0;
  std::vector<std::string> tags;
  std::map<std::string, std::string> meta;

  bool has_host() const { return name || !address.empty(); }
  // Of one that has a host: "10.0.0.1", "fd00::1", "db.example.com".
  std::string host_text() const;
};

// InvalidArgument names the field, or what is no JSON. The value may be as an editor saves a file
// (saved_text.h).
Result<Service> parse_service(std::string_view value);

}  // namespace gatehouse::dns
