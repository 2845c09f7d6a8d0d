#include "proxy/host/dns/message.h"

#include <algorithm>
#include <array>
#include <iterator>
#include <unordered_map>
#include <utility>

#include "common/base/ascii.h"
#include "common/codec/fixed.h"

namespace gatehouse::dns {

namespace {

using codec::append_big_endian;
using codec::load_big_endian;

constexpr size_t kHeaderBytes = 12;
constexpr size_t kOptBytes = 11;
constexpr size_t kLeastUdpBytes = 512;

// Of the header's second word (RFC 1035, section 4.1.1).
constexpr uint16_t kIsResponse = 0x8000;
constexpr int kOpcodeShift = 11;
constexpr uint16_t kAuthoritative = 0x0400;
constexpr uint16_t kTruncated = 0x0200;
constexpr uint16_t kRecursionDesired = 0x0100;
// Of the TTL of OPT (RFC 6891, section 6.1.3).
constexpr uint32_t kDnssecOk = 0x8000;

class Reader {
 public:
  explicit Reader(std::string_view message) : message_(message) {}

  template <typename T>
  bool read(T& value) {
    if (message_.size() - at_ < sizeof(T)) return false;
    value = load_big_endian<T>(message_.data() + at_);
    at_ += sizeof(T);
    return true;
  }
  bool read(Name& name) {
    std::optional<Name> found = Name::read(message_, at_);
    if (found) name = *std::move(found);
    return found.has_value();
  }
  bool skip(size_t bytes) {
    if (message_.size() - at_ < bytes) return false;
    at_ += bytes;
    return true;
  }

 private:
  const std::string_view message_;
  size_t at_ = 0;
};

// Reads over all records behind the question, for the one that is no record.
Rcode read_edns(Reader& reader, size_t records, std::optional<Edns>& edns) {
  for (; records > 0; --records) {
    Name owner;
    uint16_t type = 0;
    uint16_t record_class = 0;
    uint32_t ttl = 0;
    uint16_t data_bytes = 0;
    if (!reader.read(owner) || !reader.read(type) || !reader.read(record_class) ||
        !reader.read(ttl) || !reader.read(data_bytes) || !reader.skip(data_bytes)) {
      return Rcode::kFormErr;
    }
    if (static_cast<Type>(type) != Type::kOpt) continue;
    if (edns || owner != Name()) return Rcode::kFormErr;
    edns = Edns{record_class, (ttl & kDnssecOk) != 0};
    const uint8_t version = ttl >> 16 & 0xff;
    if (version != 0) return Rcode::kBadVers;
  }
  return Rcode::kNoError;
}

// Compresses names (section 4.1.4). The names must outlive it.
class Writer {
 public:
  Writer() {
    bytes_.reserve(kLeastUdpBytes);
    bytes_.resize(kHeaderBytes);
  }

  void append(const Name& name) {
    for (std::string_view rest = name.wire(); rest.front() != '\0';) {
      if (const std::optional<size_t> place = find(rest)) {
        return append_big_endian(bytes_, static_cast<uint16_t>(0xc000 | *place));
      }
      remember(rest);
      const size_t label = size_t{static_cast<uint8_t>(rest.front())} + 1;
      bytes_ += rest.substr(0, label);
      rest.remove_prefix(label);
    }
    bytes_ += '\0';
  }

  // False, and nothing of it there, when that would take more than max_bytes: the last record then.
  bool append(const Record& record, uint32_t ttl_s, size_t max_bytes) {
    const size_t before = bytes_.size();
    append(record.owner);
    char fields[10];
    codec::store_big_endian(fields, static_cast<uint16_t>(record.type));
    codec::store_big_endian(fields + 2, kInternet);
    codec::store_big_endian(fields + 4, ttl_s);
    codec::store_big_endian(fields + 8, static_cast<uint16_t>(record.data.size()));
    bytes_.append(fields, sizeof(fields)).append(record.data);
    if (bytes_.size() <= max_bytes) return true;
    bytes_.resize(before);
    return false;
  }

  std::string& bytes() { return bytes_; }

 private:
  struct Place {
    std::string_view name;
    size_t offset = 0;
  };

  std::optional<size_t> find(std::string_view name) const {
    for (size_t i = 0; i < first_count_; ++i) {
      const Place& place = first_[i];
      if (place.name == name || ascii::equals_ignoring_case(place.name, name)) return place.offset;
    }
    if (others_.empty()) return std::nullopt;
    const auto found = others_.find(fold(name));
    return found == others_.end() ? std::nullopt : std::optional(found->second);
  }

  void remember(std::string_view name) {
    constexpr size_t kReachable = 0x4000;
    if (bytes_.size() >= kReachable) return;
    if (first_count_ < first_.size()) {
      first_[first_count_++] = {name, bytes_.size()};
    } else {
      others_.emplace(fold(name), bytes_.size());
    }
  }

  std::string bytes_;
  // Most responses have few names, which need no allocation.
  std::array<Place, 16> first_;
  size_t first_count_ = 0;
  std::unordered_map<std::string, size_t> others_;  // in lower case
};

}  // namespace

std::string_view type_name(Type type) {
  switch (type) {
    case Type::kA:
      return "A";
    case Type::kNs:
      return "NS";
    case Type::kCname:
      return "CNAME";
    case Type::kSoa:
      return "SOA";
    case Type::kPtr:
      return "PTR";
    case Type::kMx:
      return "MX";
    case Type::kTxt:
      return "TXT";
    case Type::kAaaa:
      return "AAAA";
    case Type::kSrv:
      return "SRV";
    case Type::kOpt:
    case Type::kAny:
      break;
  }
  return "other";
}

std::string_view rcode_name(Rcode rcode) {
  switch (rcode) {
    case Rcode::kNoError:
      return "NOERROR";
    case Rcode::kFormErr:
      return "FORMERR";
    case Rcode::kServFail:
      return "SERVFAIL";
    case Rcode::kNxDomain:
      return "NXDOMAIN";
    case Rcode::kNotImp:
      return "NOTIMP";
    case Rcode::kRefused:
      return "REFUSED";
    case Rcode::kBadVers:
      return "BADVERS";
  }
  return "";
}

std::optional<Query> parse_query(std::string_view message) {
  Reader reader(message);
  Query query;
  uint16_t flags = 0;
  uint16_t questions = 0;
  uint16_t records[3] = {};
  if (!reader.read(query.id) || !reader.read(flags) || !reader.read(questions) ||
      !reader.read(records[0]) || !reader.read(records[1]) || !reader.read(records[2]) ||
      (flags & kIsResponse) != 0) {
    return std::nullopt;
  }
  query.opcode = flags >> kOpcodeShift & 0xf;
  query.recursion_desired = (flags & kRecursionDesired) != 0;
  const size_t all_records = size_t{records[0]} + records[1] + records[2];
  if (query.opcode != 0) {
    // Even this response must have an OPT record if the query has one (RFC 6891 section 7).
    constexpr size_t kTypeAndClassBytes = 4;
    Name name;
    while (questions > 0 && reader.read(name) && reader.skip(kTypeAndClassBytes)) --questions;
    if (questions == 0) read_edns(reader, all_records, query.edns);
    query.fault = Rcode::kNotImp;
    return query;
  }
  Question question;
  uint16_t type = 0;
  if (questions != 1 || !reader.read(question.name) || !reader.read(type) ||
      !reader.read(question.record_class)) {
    query.fault = Rcode::kFormErr;
    return query;
  }
  question.type = static_cast<Type>(type);
  query.question = std::move(question);
  query.fault = read_edns(reader, all_records, query.edns);
  return query;
}

size_t udp_limit(const Query& query, size_t most) {
  if (!query.edns) return kLeastUdpBytes;
  return std::clamp<size_t>(query.edns->udp_bytes, kLeastUdpBytes, most);
}

std::string encode_response(const Query& query, const Response& response, size_t max_bytes) {
  Writer writer;
  std::string& bytes = writer.bytes();
  if (query.question) {
    writer.append(query.question->name);
    append_big_endian(bytes, static_cast<uint16_t>(query.question->type));
    append_big_endian(bytes, query.question->record_class);
  }
  const size_t room = max_bytes - (query.edns ? kOptBytes : 0);
  // Returns the number of records that fit.
  const auto append_all = [&](const std::vector<Record>& records, size_t unordered = 0) {
    const size_t fixed = records.size() - unordered;
    const size_t shift = unordered == 0 ? 0 : query.id % unordered;
    size_t count = 0;
    for (; count < records.size(); ++count) {
      size_t next = count < fixed ? count : count + shift;
      if (next >= records.size()) next -= unordered;
      if (!writer.append(records[next], response.ttl_s, room)) break;
    }
    return static_cast<uint16_t>(count);
  };
  const uint16_t answers = append_all(response.answers, response.unordered);
  bool whole = answers == response.answers.size();
  const uint16_t authority = whole ? append_all(response.authority) : uint16_t{0};
  whole = whole && authority == response.authority.size();
  uint16_t additional = whole ? append_all(response.additional) : uint16_t{0};

  const auto rcode = static_cast<uint16_t>(response.rcode);
  if (query.edns) {
    ++additional;
    bytes += '\0';
    append_big_endian(bytes, static_cast<uint16_t>(Type::kOpt));
    append_big_endian(bytes, static_cast<uint16_t>(kMaxUdpBytes));
    append_big_endian(
        bytes, static_cast<uint32_t>(rcode >> 4) << 24 | (query.edns->dnssec_ok ? kDnssecOk : 0));
    append_big_endian(bytes, uint16_t{0});
  }
  const auto flags = static_cast<uint16_t>(
      kIsResponse | query.opcode << kOpcodeShift | (response.authoritative ? kAuthoritative : 0) |
      (whole ? 0 : kTruncated) | (query.recursion_desired ? kRecursionDesired : 0) | (rcode & 0xf));
  const uint16_t header[] = {query.id, flags,     static_cast<uint16_t>(query.question ? 1 : 0),
                             answers,  authority, additional};
  for (size_t i = 0; i < std::size(header); ++i) {
    codec::store_big_endian(bytes.data() + 2 * i, header[i]);
  }
  return std::move(bytes);
}

}  // namespace gatehouse::dns
