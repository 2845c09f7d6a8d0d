// DNS queries and replies (RFC 1035), encoded and decoded with c-ares. No I/O.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace gatehouse::loop {

enum class DnsType : uint16_t { kA = 1, kPtr = 12, kAaaa = 28, kSrv = 33 };

struct DnsRecord {
  std::string value;   // an IP address, or a name without its final dot
  uint32_t ttl_s = 0;  // of an address
  // Of an SRV record.
  uint16_t priority = 0;
  uint16_t weight = 0;
  uint16_t port = 0;
};

struct DnsReply {
  enum class Kind : uint8_t {
    kUnrelated,  // not a reply to this query
    kRecords,
    kDenied,  // the name does not exist, or has no record of this type
    kTruncated,
    kNotUnderstood,  // FORMERR or NOTIMP, as from a server without EDNS
    kFailed,         // another error, a referral or malformed records
  };
  Kind kind = Kind::kUnrelated;
  std::vector<DnsRecord> records;
  bool no_such_name = false;  // the denial is NXDOMAIN, which applies to every type
};

struct DnsQuery {
  std::string name;
  DnsType type = DnsType::kA;
  uint16_t id = 0;
  bool edns = true;

  // Empty if DNS cannot have such a name.
  std::string encode() const;
  DnsReply decode_reply(std::string_view reply) const;
};

}  // namespace gatehouse::loop
