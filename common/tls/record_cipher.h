// RecordCipher: AES-GCM on the application data of one direction of a connection, by Nettle. mbed
// TLS does the same block by block, at a tenth of the speed. Private to this room.
//
//   TLS 1.2 (RFC 5288)       17 03 03 length | sequence number | data    | tag
//   TLS 1.3 (RFC 8446, 5.2)  17 03 03 length |                   data 17 | tag
//
// It knows application data only and keeps no state of the connection: the sequence number is the
// caller's. So a session can hand any record that open() declines, unchanged, to its TLS library,
// which alone decides what is an alert, an error or an attack.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

struct nettle_aead;

namespace gatehouse::tls {

class RecordCipher {
 public:
  static constexpr size_t kHeaderBytes = 5;
  static constexpr size_t kMaxDataBytes = 16384;
  // What seal() adds to the data, at most.
  static constexpr size_t kMaxOverheadBytes = kHeaderBytes + 8 + 16;

  // `key` has 16 or 32 bytes. `iv` has 4 in TLS 1.2 and 12 in TLS 1.3, and so tells the version.
  RecordCipher(std::string_view key, std::string_view iv);
  RecordCipher(const RecordCipher&) = delete;
  RecordCipher& operator=(const RecordCipher&) = delete;
  ~RecordCipher();

  // The size of the record that begins with these kHeaderBytes, or 0 if open() takes no such one.
  static size_t record_bytes(std::string_view header);

  // Appends one record of 1 to kMaxDataBytes to `out`. No sequence number may be used twice.
  void seal(uint64_t sequence, std::string_view data, std::string& out);

  // Appends the data of one whole record to `out`. False, and `out` is as it was, unless the record
  // is authentic, has this sequence number and carries at least a byte of application data.
  [[nodiscard]] bool open(uint64_t sequence, std::string_view record, std::string& out);

 private:
  using Nonce = std::array<char, 12>;

  size_t explicit_nonce_bytes() const { return tls13_ ? 0 : sizeof(uint64_t); }
  // Sets the nonce and takes in what is authenticated but not encrypted.
  void begin(uint64_t sequence, std::string_view record, size_t encrypted_bytes);

  const nettle_aead& aead_;
  const std::unique_ptr<std::max_align_t[]> state_;  // Nettle's, with the expanded key
  const bool tls13_;
  Nonce iv_{};
};

}  // namespace gatehouse::tls
