#include "common/tls/record_cipher.h"

#include <nettle/memops.h>
#include <nettle/memxor.h>
#include <nettle/nettle-meta.h>

#include <cstring>

#include "common/base/check.h"
#include "common/codec/fixed.h"
#include "common/tls/octets.h"

namespace gatehouse::tls {
namespace {

constexpr char kApplicationData = 23;
constexpr std::string_view kTypeAndVersion = "\x17\x03\x03";
constexpr size_t kTagBytes = 16;
constexpr size_t kMaxExpansionBytes = 256;  // RFC 8446 section 5.2

}  // namespace

RecordCipher::RecordCipher(std::string_view key, std::string_view iv)
    : aead_(key.size() == nettle_gcm_aes128.key_size ? nettle_gcm_aes128 : nettle_gcm_aes256),
      state_(new std::max_align_t[aead_.context_size / sizeof(std::max_align_t) + 1]),
      tls13_(iv.size() == sizeof(Nonce)) {
  CHECK(key.size() == aead_.key_size && iv.size() + explicit_nonce_bytes() == sizeof(Nonce));
  aead_.set_encrypt_key(state_.get(), octets(key));  // GCM decrypts with the same
  iv.copy(iv_.data(), iv.size());
}

RecordCipher::~RecordCipher() { explicit_bzero(state_.get(), aead_.context_size); }

size_t RecordCipher::record_bytes(std::string_view header) {
  const size_t length = codec::load_big_endian<uint16_t>(header.data() + kTypeAndVersion.size());
  const bool takes = header.starts_with(kTypeAndVersion) && length > kTagBytes &&
                     length <= kMaxDataBytes + kMaxExpansionBytes;
  return takes ? kHeaderBytes + length : 0;
}

void RecordCipher::begin(uint64_t sequence, std::string_view record, size_t encrypted_bytes) {
  std::array<char, sizeof(sequence) + kHeaderBytes> clear;
  codec::store_big_endian(clear.data(), sequence);
  Nonce nonce = iv_;
  const char* const varying = tls13_ ? clear.data() : &record[kHeaderBytes];
  memxor(nonce.data() + nonce.size() - sizeof(sequence), varying, sizeof(sequence));
  aead_.set_nonce(state_.get(), octets({nonce.data(), nonce.size()}));
  if (tls13_) return aead_.update(state_.get(), kHeaderBytes, octets(record));

  // RFC 5246 section 6.2.3.3: the sequence number, and the header with the length of the data.
  std::memcpy(clear.data() + sizeof(sequence), record.data(), kTypeAndVersion.size());
  codec::store_big_endian(clear.data() + sizeof(sequence) + kTypeAndVersion.size(),
                          static_cast<uint16_t>(encrypted_bytes));
  aead_.update(state_.get(), clear.size(), octets({clear.data(), clear.size()}));
}

void RecordCipher::seal(uint64_t sequence, std::string_view data, std::string& out) {
  CHECK(!data.empty() && data.size() <= kMaxDataBytes);
  const size_t encrypted = data.size() + (tls13_ ? 1 : 0);
  const size_t at = out.size();
  out += kTypeAndVersion;
  codec::append_big_endian(out,
                           static_cast<uint16_t>(explicit_nonce_bytes() + encrypted + kTagBytes));
  if (!tls13_) codec::append_big_endian(out, sequence);
  out += data;
  if (tls13_) out += kApplicationData;
  out.append(kTagBytes, '\0');

  begin(sequence, std::string_view(out).substr(at), encrypted);
  uint8_t* const body = writable_octets(&out[at + kHeaderBytes + explicit_nonce_bytes()]);
  aead_.encrypt(state_.get(), encrypted, body, body);
  aead_.digest(state_.get(), kTagBytes, body + encrypted);
}

bool RecordCipher::open(uint64_t sequence, std::string_view record, std::string& out) {
  const size_t before = kHeaderBytes + explicit_nonce_bytes();
  if (record.size() <= before + kTagBytes || record_bytes(record) != record.size()) return false;
  const size_t encrypted = record.size() - before - kTagBytes;
  if (encrypted > kMaxDataBytes + (tls13_ ? 1 : 0)) return false;

  const size_t at = out.size();
  out.resize(at + encrypted);
  begin(sequence, record, encrypted);
  aead_.decrypt(state_.get(), encrypted, writable_octets(&out[at]), octets(record.substr(before)));
  std::array<uint8_t, kTagBytes> tag;
  aead_.digest(state_.get(), tag.size(), tag.data());

  size_t size = 0;
  if (memeql_sec(tag.data(), record.data() + before + encrypted, tag.size()) != 0) size = encrypted;
  if (tls13_) {
    // The true type is the last byte before the padding.
    const size_t type = std::string_view(&out[at], size).find_last_not_of('\0');
    size = type != std::string_view::npos && out[at + type] == kApplicationData ? type : 0;
  }
  out.resize(at + size);
  return size > 0;
}

}  // namespace gatehouse::tls
