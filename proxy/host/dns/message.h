// Messages of the DNS without I/O: bytes of a query in, bytes of a response out. RFC 1035, with
// sizes beyond 512 bytes by EDNS (RFC 6891). Pure; any thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "proxy/host/dns/name.h"

namespace gatehouse::dns {

// Those that are answered with records; a question may have any other number.
enum class Type : uint16_t {
  kA = 1,
  kNs = 2,
  kCname = 5,
  kSoa = 6,
  kPtr = 12,
  kMx = 15,
  kTxt = 16,
  kAaaa = 28,
  kSrv = 33,
  kOpt = 41,   // EDNS, no record
  kAny = 255,  // only in questions
};
std::string_view type_name(Type type);  // "AAAA"; "other" for what is not above

enum class Rcode : uint16_t {
  kNoError = 0,
  kFormErr = 1,
  kServFail = 2,
  kNxDomain = 3,
  kNotImp = 4,
  kRefused = 5,
  kBadVers = 16,
};
std::string_view rcode_name(Rcode rcode);  // "NXDOMAIN"

inline constexpr uint16_t kInternet = 1;  // the class of all that is served

struct Question {
  Name name;
  Type type{};
  uint16_t record_class = kInternet;
};

// What a client may take by UDP, and whether it wants signatures, which there are none of.
struct Edns {
  uint16_t udp_bytes = 0;
  bool dnssec_ok = false;
};

struct Query {
  uint16_t id = 0;
  uint8_t opcode = 0;
  bool recursion_desired = false;
  std::optional<Question> question;  // as far as it could be read
  std::optional<Edns> edns;
  // What to answer at once, because it is no query that could be looked up: FORMERR, NOTIMP,
  // BADVERS.
  Rcode fault = Rcode::kNoError;
};

// Nothing for what must not be answered: less than a header, and responses, or two servers would
// write to each other for ever.
std::optional<Query> parse_query(std::string_view message);

// Of class IN. `data` has no compressed names.
struct Record {
  Name owner;
  Type type{};
  std::string data;
};

struct Response {
  Rcode rcode = Rcode::kNoError;
  bool authoritative = false;
  uint32_t ttl_s = 0;  // of all records
  std::vector<Record> answers;
  std::vector<Record> authority;
  std::vector<Record> additional;
  // This many answers at the end have no order. Many clients take the first, so the query's random
  // ID decides which of them is encoded first.
  size_t unordered = 0;
};

// By UDP, whatever the client says it takes: what arrives in one piece anywhere (DNS Flag Day
// 2020).
inline constexpr size_t kMaxUdpBytes = 1232;
inline constexpr size_t kMaxTcpBytes = 65535;
// Over loopback nothing is fragmented, and no forged sender gets an amplified response.
inline constexpr size_t kMaxLoopbackUdpBytes = 65'000;
size_t udp_limit(const Query& query, size_t most = kMaxUdpBytes);

// At most `max_bytes`, which are no fewer than 512. Records that find no room are left out, the
// last first; where that leaves a gap in the answer, and not only in what comes additionally, the
// message says that it is truncated, and the client asks again by TCP.
std::string encode_response(const Query& query, const Response& response, size_t max_bytes);

}  // namespace gatehouse::dns
