// Records by Nettle beside the same records put together here, with the AES-GCM of mbed TLS.
#include "common/tls/record_cipher.h"

#include <gtest/gtest.h>
#include <mbedtls/gcm.h>

#include <string>
#include <string_view>

#include "common/codec/fixed.h"
#include "common/tls/context_impl.h"
#include "common/tls/octets.h"
#include "common/tls/traffic_secrets.h"
#include "tests/common/tls/session_pair.h"

namespace gatehouse::tls {
namespace {

constexpr uint64_t kSequence = 0x0102030405060708;

std::string from_hex(std::string_view digits) {
  std::string bytes;
  for (size_t i = 0; i < digits.size(); i += 2) {
    bytes += static_cast<char>(std::stoi(std::string(digits.substr(i, 2)), nullptr, 16));
  }
  return bytes;
}

std::string record_header(size_t length) {
  std::string header = "\x17\x03\x03";
  codec::append_big_endian(header, static_cast<uint16_t>(length));
  return header;
}

struct Keys {
  std::string key;
  std::string iv;

  bool tls13() const { return iv.size() == 12; }

  std::string encrypted(std::string_view nonce, std::string_view clear,
                        std::string_view text) const {
    Owned<mbedtls_gcm_context, mbedtls_gcm_init, mbedtls_gcm_free> gcm;
    EXPECT_EQ(mbedtls_gcm_setkey(gcm.get(), MBEDTLS_CIPHER_ID_AES, octets(key), 8 * key.size()), 0);
    std::string out(text.size() + 16, '\0');
    EXPECT_EQ(mbedtls_gcm_crypt_and_tag(gcm.get(), MBEDTLS_GCM_ENCRYPT, text.size(), octets(nonce),
                                        nonce.size(), octets(clear), clear.size(), octets(text),
                                        writable_octets(out.data()), 16,
                                        writable_octets(&out[text.size()])),
              0);
    return out;
  }

  // `ending`: in TLS 1.3, the true type and the padding.
  std::string record(const std::string& data, const std::string& ending = "\x17") const {
    std::string sequence;
    codec::append_big_endian(sequence, kSequence);
    if (!tls13()) {
      return record_header(8 + data.size() + 16) + sequence +
             encrypted(iv + sequence, sequence + record_header(data.size()), data);
    }
    std::string nonce = iv;
    for (size_t i = 0; i < 8; ++i) nonce[4 + i] = static_cast<char>(nonce[4 + i] ^ sequence[i]);
    const std::string header = record_header(data.size() + ending.size() + 16);
    return header + encrypted(nonce, header, data + ending);
  }
};

std::vector<Keys> all_keys() {
  const std::string key = "0123456789abcdefghijklmnopqrstuv";
  return {{key, "salt"},
          {key.substr(16), "salt"},
          {key, "twelve bytes"},
          {key.substr(16), "twelve bytes"}};
}

// What it appends, or "declined".
std::string opened(const Keys& keys, std::string_view record, uint64_t sequence = kSequence) {
  std::string out = "kept";
  const bool taken = RecordCipher(keys.key, keys.iv).open(sequence, record, out);
  EXPECT_TRUE(taken ? out.starts_with("kept") : out == "kept");
  return taken ? out.substr(4) : "declined";
}

TEST(RecordCipher, SealsAndOpensWhatTheStandardsSay) {
  for (const Keys& keys : all_keys()) {
    RecordCipher cipher(keys.key, keys.iv);
    for (const size_t size : {1, 15, 16, 17, 511, 513, 16383, 16384}) {
      std::string data(size, '\0');  // ends in zeros, which are no padding
      data.front() = 'a';
      std::string out = "kept";
      cipher.seal(kSequence, data, out);
      EXPECT_TRUE(out == "kept" + keys.record(data)) << size;
      EXPECT_LE(out.size() - 4, size + RecordCipher::kMaxOverheadBytes);
      EXPECT_TRUE(opened(keys, keys.record(data)) == data) << size;
    }
  }
}

TEST(RecordCipher, DeclinesEveryFlippedBitEveryCutAndOtherSequenceNumbers) {
  for (const Keys& keys : all_keys()) {
    const std::string record = keys.record("attack at dawn");
    for (size_t bit = 0; bit < 8 * record.size(); ++bit) {
      std::string flipped = record;
      flipped[bit / 8] = static_cast<char>(flipped[bit / 8] ^ (1 << bit % 8));
      EXPECT_EQ(opened(keys, flipped), "declined") << bit;
    }
    for (size_t size = 0; size < record.size(); ++size) {
      EXPECT_EQ(opened(keys, record.substr(0, size)), "declined") << size;
    }
    EXPECT_EQ(opened(keys, record, kSequence - 1), "declined");
    EXPECT_EQ(opened(keys, record, kSequence + 1), "declined");
  }
}

TEST(RecordCipher, DeclinesAuthenticRecordsThatAreEmptyOrTooLarge) {
  for (const Keys& keys : all_keys()) {
    EXPECT_EQ(opened(keys, keys.record("")), "declined");
    EXPECT_EQ(opened(keys, keys.record(std::string(16385, 'x'))), "declined");
  }
}

TEST(RecordCipher, GoesByTheTrueTypeInTls13) {
  const Keys keys = all_keys().back();
  const std::string padding(40, '\0');
  EXPECT_EQ(opened(keys, keys.record("data", "\x17" + padding)), "data");
  EXPECT_EQ(opened(keys, keys.record("alert", "\x15")), "declined");
  EXPECT_EQ(opened(keys, keys.record("ticket\x17", "\x16" + padding)), "declined");
  EXPECT_EQ(opened(keys, keys.record("", padding)), "declined");
}

// The server's application traffic secret, key and IV of RFC 8448 section 3.
TEST(TrafficSecrets, GiveTheKeysOfTls13AndOnlyOnce) {
  const Keys keys{from_hex("9f02283b6c9c07efc26bb9f2ac92e356"),
                  from_hex("cf782b88dd83549aadf1e984")};
  TrafficSecrets secrets;
  SecretsReceiver& receiver = secrets;
  receiver.on_application_secret(true, std::string(32, 'c'));
  receiver.on_application_secret(
      false, from_hex("a11af9f05531f856ad47116b45a950328204b4f44bfb6b3a4b4f1f3fcb631643"));
  const TrafficSecrets::Ciphers ciphers = secrets.take_ciphers("TLS_AES_128_GCM_SHA256");
  ASSERT_NE(ciphers.server, nullptr);
  std::string out;
  ciphers.server->seal(kSequence, "data", out);
  EXPECT_EQ(out, keys.record("data"));
  EXPECT_EQ(secrets.take_ciphers("TLS_AES_128_GCM_SHA256").server, nullptr);
}

// A client that is mbed TLS alone, which writes empty records if asked to.
class BareClient {
 public:
  BareClient(const Context& context, Session& server) : server_(server) {
    EXPECT_EQ(mbedtls_ssl_setup(ssl_.get(), context.impl().config.get()), 0);
    EXPECT_EQ(mbedtls_ssl_set_hostname(ssl_.get(), "localhost"), 0);
    mbedtls_ssl_set_bio(ssl_.get(), this, on_send, on_receive, nullptr);
    EXPECT_EQ(mbedtls_ssl_handshake(ssl_.get()), 0);
  }

  // What the server says to it.
  Status write(std::string_view data) {
    EXPECT_EQ(mbedtls_ssl_write(ssl_.get(), octets(data), data.size()), std::ssize(data));
    return status_;
  }

 private:
  static int on_send(void* client, const unsigned char* bytes, size_t size) {
    auto& self = *static_cast<BareClient*>(client);
    self.status_ = self.server_.feed(view_of(bytes, size));
    return static_cast<int>(size);
  }
  static int on_receive(void* client, unsigned char* to, size_t size) {
    auto& self = *static_cast<BareClient*>(client);
    self.server_.take_output(self.received_);
    const size_t taken = self.received_.copy(reinterpret_cast<char*>(to), size);
    self.received_.erase(0, taken);
    return static_cast<int>(taken);
  }

  Session& server_;
  Status status_;
  std::string received_;
  SslContext ssl_;
};

TEST(RecordsBesideTheLibrary, EmptyOnesEndASessionOnlyWhenTheyComeInARow) {
  TestCertificates authority;
  const auto server = Session::create(must(Context::server(server_options(authority.server()))));
  ASSERT_TRUE(server.ok());
  const auto context = must(Context::client(client_options(authority)));
  BareClient client(*context, **server);
  for (const char* data : {"a", "b", "c", "d", "e", "f"}) {
    ASSERT_TRUE(client.write("").ok());
    ASSERT_TRUE(client.write(data).ok());
  }
  EXPECT_EQ(taken_plaintext(**server), "abcdef");
  for (int i = 0; i < 3; ++i) EXPECT_TRUE(client.write("").ok());
  EXPECT_FALSE(client.write("").ok());
}

}  // namespace
}  // namespace gatehouse::tls
