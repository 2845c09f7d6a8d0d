#include "etcd/canonical/encoding.h"

#include <array>
#include <span>
#include <utility>
#include <vector>

#include "common/base/check.h"
#include "common/base/utf8.h"
#include "common/codec/proto_fields.h"
#include "common/codec/varint.h"

namespace gatehouse::canonical {

namespace {

using codec::WireType;
using Field = Schema::Field;
using Type = Schema::Type;

constexpr auto kStartGroup = static_cast<WireType>(3);
constexpr auto kEndGroup = static_cast<WireType>(4);
constexpr uint64_t kMaxFieldNumber = (uint64_t{1} << 29) - 1;

// One occurrence of a field.
struct Record {
  uint32_t number = 0;
  WireType type = WireType::kVarint;
  uint64_t integer = 0;
  std::string_view bytes;  // also of the fixed-size types
};

// Unlike codec::ProtoFields, accepts what Go does: groups, and tags and lengths of ten bytes.
class RecordReader {
 public:
  explicit RecordReader(std::string_view bytes) : rest_(bytes) {}

  bool done() const { return rest_.empty(); }
  // Whether any varint so far was longer than necessary.
  bool padded() const { return padded_; }

  // Both return false for malformed input.
  bool read(Record& record, int depth) {
    if (!read_token(record) || record.type == kEndGroup) return false;
    return record.type != kStartGroup || skip_group(record.number, depth + 1);
  }
  bool read_varint(uint64_t& value) {
    if (!rest_.empty() && static_cast<uint8_t>(rest_.front()) < 0x80) {
      value = static_cast<uint8_t>(rest_.front());
      rest_.remove_prefix(1);
      return true;
    }
    const size_t before = rest_.size();
    if (codec::take_varint(rest_, value) != codec::VarintParse::kOk) return false;
    padded_ |= before - rest_.size() != codec::varint_size(value);
    return true;
  }

 private:
  bool read_token(Record& record) {
    uint64_t tag = 0;
    if (!read_varint(tag) || tag >> 3 == 0 || tag >> 3 > kMaxFieldNumber) return false;
    record = {static_cast<uint32_t>(tag >> 3), static_cast<WireType>(tag & 7), 0, {}};
    uint64_t size = 0;
    switch (record.type) {
      case WireType::kVarint:
        return read_varint(record.integer);
      case WireType::kBytes:
        return read_varint(size) && read_bytes(size, record.bytes);
      case WireType::kFixed32:
        return read_bytes(sizeof(uint32_t), record.bytes);
      case WireType::kFixed64:
        return read_bytes(sizeof(uint64_t), record.bytes);
    }
    return record.type == kStartGroup || record.type == kEndGroup;
  }

  bool read_bytes(uint64_t size, std::string_view& bytes) {
    if (size > rest_.size()) return false;
    bytes = rest_.substr(0, size);
    rest_.remove_prefix(size);
    return true;
  }

  bool skip_group(uint32_t number, int depth) {
    if (depth > kMaxDepth) return false;
    for (Record record; read_token(record);) {
      if (record.type == kEndGroup) return record.number == number;
      if (record.type == kStartGroup && !skip_group(record.number, depth + 1)) return false;
    }
    return false;
  }

  std::string_view rest_;
  bool padded_ = false;
};

bool is_packed(const Field& field) { return field.repeated && field.is_integer(); }

bool matches(const Field& field, const Record& record) {
  if (record.number != field.number) return false;
  if (record.type == WireType::kVarint) return field.is_integer();
  return record.type == WireType::kBytes && (!field.is_integer() || field.repeated);
}

uint64_t narrow(const Field& field, uint64_t value) {
  if (field.type == Type::kBool) return value != 0 ? 1 : 0;
  if (field.type == Type::kInt32) return static_cast<uint64_t>(static_cast<int32_t>(value));
  return value;
}

bool is_omitted(const Field& field, const Record& record) {
  return record.integer == 0 && record.bytes.empty() && !field.in_oneof && !field.repeated &&
         field.type != Type::kMessage;
}

bool keeps_unknown(Purpose purpose, const Record& record) {
  return purpose == Purpose::kForward && record.type != kStartGroup;
}

// Validates a whole request, including the values that later ones replace.
class Checker {
 public:
  explicit Checker(Purpose purpose) : purpose_(purpose) {}

  bool canonical() const { return canonical_; }

  // False for malformed input.
  bool check(const Schema& schema, std::string_view message, int depth) {
    if (depth > kMaxDepth) return false;
    RecordReader reader(message);
    uint64_t lowest_next = 0;
    bool oneof_seen = false;
    for (Record record; !reader.done();) {
      if (!reader.read(record, depth)) return false;
      const Field* const field = schema.find(record.number);
      if (field == nullptr || !matches(*field, record)) {
        canonical_ &= field == nullptr && keeps_unknown(purpose_, record);
        lowest_next = kMaxFieldNumber + 1;
        continue;
      }
      canonical_ &= record.number >= lowest_next && !is_omitted(*field, record);
      if (field->in_oneof) canonical_ &= !std::exchange(oneof_seen, true);
      lowest_next = field->repeated && !is_packed(*field) ? record.number : record.number + 1;
      if (!check_value(*field, record, depth)) return false;
    }
    canonical_ &= !reader.padded();
    return true;
  }

 private:
  bool check_value(const Field& field, const Record& record, int depth) {
    if (field.type == Type::kMessage) return check(*field.message, record.bytes, depth + 1);
    if (field.type == Type::kString) return purpose_ == Purpose::kForward || is_utf8(record.bytes);
    if (!is_packed(field)) {
      canonical_ &= narrow(field, record.integer) == record.integer;
      return true;
    }
    RecordReader values(record.bytes);
    for (uint64_t value = 0; !values.done();) {
      if (!values.read_varint(value)) return false;
      canonical_ &= narrow(field, value) == value;
    }
    canonical_ &= !record.bytes.empty() && !values.padded();
    return true;
  }

  const Purpose purpose_;
  bool canonical_ = true;
};

// Encodes a request that Checker has accepted.
class Encoder {
 public:
  // The occurrences of one message, which are merged.
  using Parts = std::span<const std::string_view>;

  Encoder(Purpose purpose, std::string& out) : purpose_(purpose), out_(out) {}

  void write(const Schema& schema, Parts parts) {
    struct Value {
      Record last;  // number 0: absent
      std::vector<std::string_view> parts;
    };
    std::array<Value, Schema::kMaxFields> values;
    Value* oneof = nullptr;
    bool has_unknown = false;
    for_each(parts, [&](const Record& record) {
      const Field* const field = schema.find(record.number);
      has_unknown |= field == nullptr;
      if (field == nullptr || !matches(*field, record)) return;
      Value& value = values[static_cast<size_t>(field - schema.fields.data())];
      if (field->in_oneof) {
        if (oneof != nullptr && oneof != &value) *oneof = {};
        oneof = &value;
      }
      value.last = record;
      value.last.integer = narrow(*field, record.integer);
      if (field->type == Type::kMessage && !field->repeated && !record.bytes.empty()) {
        value.parts.push_back(record.bytes);
      }
    });
    for (size_t i = 0; i < schema.fields.size(); ++i) {
      const Field& field = schema.fields[i];
      const Value& value = values[i];
      if (value.last.number == 0 || is_omitted(field, value.last)) continue;
      if (field.repeated) {
        is_packed(field) ? write_packed(field, parts) : write_repeated(field, parts);
      } else {
        field.type == Type::kMessage ? write_nested(field, value.parts) : write_record(value.last);
      }
    }
    if (!has_unknown) return;
    for_each(parts, [&](const Record& record) {
      if (keeps_unknown(purpose_, record) && schema.find(record.number) == nullptr) {
        write_record(record);
      }
    });
  }

 private:
  template <typename Visit>
  static void for_each(Parts parts, const Visit& visit) {
    for (const std::string_view part : parts) {
      RecordReader reader(part);
      for (Record record; !reader.done();) {
        CHECK(reader.read(record, 0));
        visit(record);
      }
    }
  }

  void write_record(const Record& record) {
    codec::append_tag(out_, record.number, record.type);
    if (record.type == WireType::kVarint) return codec::append_varint(out_, record.integer);
    if (record.type == WireType::kBytes) codec::append_varint(out_, record.bytes.size());
    out_ += record.bytes;
  }

  void write_nested(const Field& field, Parts parts) {
    codec::append_tag(out_, field.number, WireType::kBytes);
    const size_t start = out_.size();
    write(*field.message, parts);
    std::string length;
    codec::append_varint(length, out_.size() - start);
    out_.insert(start, length);
  }

  void write_repeated(const Field& field, Parts parts) {
    for_each(parts, [&](const Record& record) {
      if (!matches(field, record)) return;
      const bool nested = field.type == Type::kMessage && !record.bytes.empty();
      nested ? write_nested(field, {&record.bytes, 1}) : write_record(record);
    });
  }

  void write_packed(const Field& field, Parts parts) {
    std::string packed;
    const auto add = [&](uint64_t value) { codec::append_varint(packed, narrow(field, value)); };
    for_each(parts, [&](const Record& record) {
      if (!matches(field, record)) return;
      if (record.type == WireType::kVarint) return add(record.integer);
      RecordReader values(record.bytes);
      for (uint64_t value = 0; values.read_varint(value);) add(value);
    });
    if (!packed.empty()) codec::append_bytes_field(out_, field.number, packed);
  }

  const Purpose purpose_;
  std::string& out_;
};

}  // namespace

Form canonicalize(const Schema& schema, Purpose purpose, std::string_view request,
                  std::string& rewritten) {
  Checker checker(purpose);
  if (!checker.check(schema, request, 0)) return Form::kMalformed;
  if (checker.canonical()) return Form::kCanonical;
  rewritten.clear();
  rewritten.reserve(request.size());
  Encoder(purpose, rewritten).write(schema, {&request, 1});
  return Form::kRewritten;
}

}  // namespace gatehouse::canonical
