// Recent versions of c-ares deprecate these functions, but 1.18 lacks their replacements.
#define CARES_NO_DEPRECATED

#include "common/loop/dns_message.h"

#include <ares.h>
#include <arpa/inet.h>
#include <arpa/nameser.h>
#include <netdb.h>

#include <algorithm>
#include <array>
#include <map>
#include <optional>
#include <utility>

#include "common/base/ascii.h"

namespace gatehouse::loop {
namespace {

// The largest reply that fits into an unfragmented IPv6 packet on every link.
constexpr int kEdnsPayloadBytes = 1232;

constexpr unsigned kResponseFlag = 0x8000;
constexpr unsigned kAuthoritativeFlag = 0x0400;
constexpr unsigned kTruncatedFlag = 0x0200;
constexpr unsigned kRecursionAvailableFlag = 0x0080;
constexpr unsigned kResponseCodeMask = 0x000f;

// What a reply says about one name: addresses, or else the target of its CNAME.
struct OwnedRecords {
  std::vector<DnsRecord> addresses;
  DnsRecord alias;
};

// Collects the records of one type. Each parser returns a status of c-ares.
struct AnswerSection {
  const unsigned char* message;
  int bytes;
  std::vector<DnsRecord> records;

  size_t size() const { return static_cast<size_t>(bytes); }
  uint32_t word(size_t at) const { return message[at] * 256U + message[at + 1]; }

  // Moves `at` past the name. The result is in lower case.
  std::optional<std::string> read_name(size_t& at) const {
    char* text = nullptr;
    long encoded_bytes = 0;
    if (at >= size() ||
        ares_expand_name(message + at, message, bytes, &text, &encoded_bytes) != ARES_SUCCESS) {
      return std::nullopt;
    }
    std::string name = ascii::lower(text);
    ares_free_string(text);
    at += static_cast<size_t>(encoded_bytes);
    return name;
  }

  // Moves `at` past the record, and keeps it if it is an alias or an address of `type`. False if it is malformed.
  bool read_record(size_t& at, DnsType type, std::map<std::string, OwnedRecords>& by_owner) const {
    const std::optional<std::string> owner = read_name(at);
    if (!owner || at + NS_RRFIXEDSZ > size()) return false;
    const uint32_t its_type = word(at);
    const uint32_t its_class = word(at + 2);
    const uint32_t stated_ttl_s = word(at + 4) << 16 | word(at + 6);
    const uint32_t ttl_s = stated_ttl_s > INT32_MAX ? 0 : stated_ttl_s;  // RFC 2181, section 8
    const size_t data_bytes = word(at + 8);
    size_t data = at + NS_RRFIXEDSZ;
    at = data + data_bytes;
    if (at > size()) return false;
    if (its_class != ns_c_in) return true;
    if (its_type == ns_t_cname) {
      std::optional<std::string> target = read_name(data);
      if (!target || data > at) return false;
      by_owner[*owner].alias = DnsRecord{*std::move(target), ttl_s};
    } else if (its_type == static_cast<uint32_t>(type)) {
      const bool ipv4 = type == DnsType::kA;
      if (data_bytes != (ipv4 ? sizeof(in_addr) : sizeof(in6_addr))) return true;
      std::array<char, INET6_ADDRSTRLEN> text{};
      inet_ntop(ipv4 ? AF_INET : AF_INET6, message + data, text.data(), text.size());
      by_owner[*owner].addresses.push_back({text.data(), ttl_s});
    }
    return true;
  }

  // The address parsers of c-ares 1.18 miss a record that precedes the CNAME that leads to it.
  int parse_addresses(DnsType type) {
    size_t at = NS_HFIXEDSZ;
    const std::optional<std::string> asked = read_name(at);
    if (!asked) return ARES_EBADRESP;
    at += NS_QFIXEDSZ;
    std::map<std::string, OwnedRecords> by_owner;
    for (uint32_t answers = word(6); answers > 0; --answers) {
      if (!read_record(at, type, by_owner)) return ARES_EBADRESP;
    }
    uint32_t ttl_s = UINT32_MAX;
    // Each name is removed when it is visited, so a cycle of aliases ends.
    auto owner = by_owner.extract(*asked);
    while (owner && owner.mapped().addresses.empty()) {
      const DnsRecord alias = std::move(owner.mapped().alias);
      ttl_s = std::min(ttl_s, alias.ttl_s);
      owner = by_owner.extract(alias.value);
    }
    if (!owner) return ARES_ENODATA;
    records = std::move(owner.mapped().addresses);
    for (DnsRecord& record : records) record.ttl_s = std::min(record.ttl_s, ttl_s);
    return ARES_SUCCESS;
  }

  int parse_names() {
    const in_addr unused{};
    hostent* host = nullptr;
    const int status = ares_parse_ptr_reply(message, bytes, &unused, sizeof unused, AF_INET, &host);
    if (status != ARES_SUCCESS) return status;
    // The aliases include the primary name.
    for (char** name = host->h_aliases; *name != nullptr; ++name) records.push_back({*name});
    ares_free_hostent(host);
    return status;
  }

  int parse_services() {
    ares_srv_reply* list = nullptr;
    const int status = ares_parse_srv_reply(message, bytes, &list);
    if (status != ARES_SUCCESS) return status;
    for (const ares_srv_reply* entry = list; entry != nullptr; entry = entry->next) {
      records.push_back({entry->host, 0, entry->priority, entry->weight, entry->port});
    }
    ares_free_data(list);
    return status;
  }

  int parse(DnsType type) {
    if (type == DnsType::kPtr) return parse_names();
    if (type == DnsType::kSrv) return parse_services();
    return parse_addresses(type);
  }
};

bool repeats_question(std::string_view reply, DnsQuery query) {
  query.edns = false;
  const std::string sent = query.encode();
  return !sent.empty() &&
         ascii::equals_ignoring_case(reply.substr(NS_HFIXEDSZ, sent.size() - NS_HFIXEDSZ),
                                     std::string_view(sent).substr(NS_HFIXEDSZ));
}

}  // namespace

std::string DnsQuery::encode() const {
  unsigned char* buffer = nullptr;
  int bytes = 0;
  if (name.size() >= NS_MAXCDNAME ||
      ares_create_query(name.c_str(), ns_c_in, static_cast<int>(type), id, /*rd=*/1, &buffer,
                        &bytes, edns ? kEdnsPayloadBytes : 0) != ARES_SUCCESS) {
    return "";
  }
  std::string query(reinterpret_cast<const char*>(buffer), static_cast<size_t>(bytes));
  ares_free_string(buffer);
  return query;
}

DnsReply DnsQuery::decode_reply(std::string_view reply) const {
  using Kind = DnsReply::Kind;
  if (reply.size() < NS_HFIXEDSZ) return {};
  const auto* const message = reinterpret_cast<const unsigned char*>(reply.data());
  const auto word = [message](size_t at) { return message[at] * 256U + message[at + 1]; };
  const unsigned flags = word(2);
  const unsigned questions = word(4);
  const unsigned answers = word(6);
  const unsigned code = flags & kResponseCodeMask;
  if (word(0) != id || (flags & kResponseFlag) == 0) return {};
  // An error need not repeat the question.
  if (code == ns_r_formerr || code == ns_r_notimpl) return {Kind::kNotUnderstood};
  if (code != ns_r_noerror && code != ns_r_nxdomain) return {Kind::kFailed};
  if (questions != 1 || !repeats_question(reply, *this)) return {};
  if ((flags & kTruncatedFlag) != 0) return {Kind::kTruncated};
  if (code == ns_r_nxdomain) return {.kind = Kind::kDenied, .no_such_name = true};
  if (answers == 0) {
    const bool referral = (flags & (kAuthoritativeFlag | kRecursionAvailableFlag)) == 0;
    return {referral ? Kind::kFailed : Kind::kDenied};
  }
  AnswerSection section{message, static_cast<int>(reply.size())};
  const int status = section.parse(type);
  if (status != ARES_SUCCESS && status != ARES_ENODATA) return {Kind::kFailed};
  if (section.records.empty()) return {Kind::kDenied};
  return {Kind::kRecords, std::move(section.records)};
}

}  // namespace gatehouse::loop
