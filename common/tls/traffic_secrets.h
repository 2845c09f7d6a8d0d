// TrafficSecrets: what a handshake of mbed TLS gives away of its secrets, and the RecordCiphers
// that follow from them. Private to this room.
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "common/tls/mbedtls_compat.h"
#include "common/tls/record_cipher.h"

namespace gatehouse::tls {

class TrafficSecrets final : public SecretsReceiver {
 public:
  struct Ciphers {
    std::unique_ptr<RecordCipher> client;  // of what the client writes
    std::unique_ptr<RecordCipher> server;
  };

  TrafficSecrets() = default;
  TrafficSecrets(const TrafficSecrets&) = delete;
  TrafficSecrets& operator=(const TrafficSecrets&) = delete;
  ~TrafficSecrets() override { forget(); }

  // After the handshake, once: the secrets are wiped. Both null unless the suite, given by its IANA
  // name, is one of AES-GCM.
  Ciphers take_ciphers(std::string_view suite);

 private:
  void on_master_secret(std::string_view secret, std::string_view client_random,
                        std::string_view server_random, mbedtls_tls_prf_types prf) override;
  void on_application_secret(bool of_client, std::string_view secret) override;
  void forget();

  std::string key_block_;  // TLS 1.2
  std::string client_;     // TLS 1.3
  std::string server_;
};

}  // namespace gatehouse::tls
