// Recent versions of c-ares deprecate these functions, but 1.18 lacks their replacements.
#define CARES_NO_DEPRECATED

#include "common/loop/dns_message.h"

#include <ares.h>
#include <arpa/inet.h>
#include <arpa/nameser.h>
#include <netdb.h>

#include <algorithm>
#include <array>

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

// Collects the records of one type. Each parser returns a status of c-ares.
struct AnswerSection {
  const unsigned char* message;
  int bytes;
  std::vector<DnsRecord> records;

  template <typename Entry, typename Ip, typename Parse>
  int parse_addresses(int family, Ip Entry::*ip, Parse parse_reply) {
    int count = bytes / NS_RRFIXEDSZ;
    std::vector<Entry> entries(static_cast<size_t>(count));
    const int status = parse_reply(message, bytes, nullptr, entries.data(), &count);
    if (status != ARES_SUCCESS) return status;
    entries.resize(static_cast<size_t>(count));
    for (const Entry& entry : entries) {
      std::array<char, INET6_ADDRSTRLEN> text{};
      inet_ntop(family, &(entry.*ip), text.data(), text.size());
      records.push_back({text.data(), static_cast<uint32_t>(std::max(entry.ttl, 0))});
    }
    return status;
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
    return type == DnsType::kA
               ? parse_addresses(AF_INET, &ares_addrttl::ipaddr, ares_parse_a_reply)
               : parse_addresses(AF_INET6, &ares_addr6ttl::ip6addr, ares_parse_aaaa_reply);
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
  if (code == ns_r_nxdomain) return {Kind::kDenied};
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
