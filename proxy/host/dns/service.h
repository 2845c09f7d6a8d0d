// Service: a live record whose host is in the form that DNS messages need.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "common/base/result.h"
#include "etcd/services/live_record.h"
#include "proxy/host/dns/name.h"

namespace gatehouse::dns {

struct Service : etcd::LiveRecord {
  // The host: an address of 4 or 16 bytes, a name, or neither.
  std::string address;
  std::optional<Name> name;

  bool has_host() const { return name || !address.empty(); }
  // Of one that has a host: "10.0.0.1", "fd00::1", "db.example.com".
  std::string host_text() const;
};

// Fails as etcd::read_live_record() does.
Result<Service> parse_service(std::string_view value);

}  // namespace gatehouse::dns
