// Sessions by mbed TLS. With AES-GCM, application data takes a faster way beside the library
// (record_cipher.h), under the library's sequence numbers. The library gets every other record.

#include <algorithm>
#include <cstring>
#include <optional>
#include <utility>

#include "common/base/buffers.h"
#include "common/codec/fixed.h"
#include "common/tls/cipher_suites.h"
#include "common/tls/error_text.h"
#include "common/tls/names.h"
#include "common/tls/session_impl.h"
#include "common/tls/traffic_secrets.h"

namespace gatehouse::tls {
namespace {

// Type, version, length, level, description: an alert that is not encrypted.
constexpr size_t kClearAlertBytes = 7;

// A read goes here first, so that small records cost no growth of the plaintext string before their
// size is known.
constexpr size_t kFirstPieceBytes = 512;

struct MbedTlsSession final : Session::Impl {
  using Impl::Impl;

  static int on_send(void* self, const unsigned char* bytes, size_t size);
  static int on_receive(void* self, unsigned char* to, size_t size);
  static int on_server_name(void* unused, mbedtls_ssl_context* ssl, const unsigned char* name,
                            size_t size);

  Status start();
  Status handshake() override;
  Status finish_handshake();
  Status read_records() override;
  std::string_view take_record();
  bool gather(size_t bytes);
  bool open_record(std::string_view record);
  Status read_by_library();
  Status write_records(std::string_view bytes) override;
  Status seal_records(std::string_view bytes);
  void write_close_notify() override;
  Status refuse(Status why) override;
  Status fail(Status status, uint8_t alert);
  Status fail_with(int error);
  bool makes_progress();
  bool has_sent_alert() const;

  std::optional<uint8_t> sent_alert;  // the last one sent in clear
  uint8_t last_sent_type = 0;
  size_t sent_records = 0;  // in all
  size_t sent_before = 0;   // when the present call of mbed TLS began

  size_t idle_input = 0;  // input.size() when it last asked for more
  bool idle = false;

  TrafficSecrets secrets;
  std::unique_ptr<RecordCipher> sealer;  // null: the library writes all
  std::unique_ptr<RecordCipher> opener;  // null: the library reads all
  std::string partial;                   // of a record that comes in several feeds
  SslContext ssl;
};

int MbedTlsSession::on_send(void* self, const unsigned char* bytes, size_t size) {
  auto& session = *static_cast<MbedTlsSession*>(self);
  session.output.append(reinterpret_cast<const char*>(bytes), size);
  session.sent_records++;
  session.last_sent_type = bytes[0];
  if (size == kClearAlertBytes && bytes[0] == kAlertRecord) session.sent_alert = bytes[6];
  return static_cast<int>(size);
}

int MbedTlsSession::on_receive(void* self, unsigned char* to, size_t size) {
  auto& session = *static_cast<MbedTlsSession*>(self);
  if (session.input.empty()) return MBEDTLS_ERR_SSL_WANT_READ;
  const size_t taken = std::min(size, session.input.size());
  std::memcpy(to, session.input.data(), taken);
  session.input.remove_prefix(taken);
  return static_cast<int>(taken);
}

int MbedTlsSession::on_server_name(void* /*unused*/, mbedtls_ssl_context* ssl,
                                   const unsigned char* name, size_t size) {
  auto& session = *static_cast<MbedTlsSession*>(bio_of(ssl));
  session.server_name.assign(reinterpret_cast<const char*>(name), size);
  return 0;
}

Status MbedTlsSession::start() {
  const Context::Impl& shared = context->impl();
  int error = mbedtls_ssl_setup(ssl.get(), shared.config.get());
  if (error != 0) return resource_exhausted("tls: new session: " + error_text(error));
  mbedtls_ssl_set_bio(ssl.get(), this, on_send, on_receive, nullptr);
  mbedtls_ssl_set_verify(ssl.get(), Verifier::on_certificate, &verifier);
  if (shared.server) return Status();
  // An address is not sent as SNI (RFC 6066 section 3); a null name tells mbed TLS that we verify
  // it ourselves.
  if (canonical_ip(host).empty()) server_name = host;
  error = mbedtls_ssl_set_hostname(ssl.get(), server_name.empty() ? nullptr : server_name.c_str());
  if (error != 0) return invalid_argument("tls: server_name: " + error_text(error));
  return handshake();
}

// mbed TLS may ask for more although there is more, after a message it skips. True: call it again.
// Asking twice without having taken a byte would be a loop that no input ends.
bool MbedTlsSession::makes_progress() {
  if (input.empty()) return false;
  const bool stuck = idle && idle_input == input.size();
  idle = true;
  idle_input = input.size();
  return !stuck;
}

Status MbedTlsSession::handshake() {
  idle = false;
  while (!handshake_over(ssl.get())) {
    sent_before = sent_records;
    const int error = handshake_step(ssl.get(), secrets);
    const uint32_t result = mbedtls_ssl_get_verify_result(ssl.get());
    if (verifier.has_judged() && !verifier.accepts(result)) {
      return fail(verifier.refusal(result), alert_for_verification(result));
    }
    if (error == MBEDTLS_ERR_SSL_WANT_READ) {
      if (makes_progress()) continue;
      if (input.empty()) return Status();
      return fail_with(MBEDTLS_ERR_SSL_INTERNAL_ERROR);
    }
    if (error != 0) return fail_with(error);
  }
  return finish_handshake();
}

Status MbedTlsSession::finish_handshake() {
  const uint32_t result = mbedtls_ssl_get_verify_result(ssl.get());
  if (!verifier.accepts(result)) {
    return fail(verifier.refusal(result), alert_for_verification(result));
  }
  if (const mbedtls_x509_crt* certificate = mbedtls_ssl_get_peer_cert(ssl.get())) {
    peer = read_names(*certificate);
    peer->verified = context->impl().verifies && verifier.has_judged() && result == 0;
  }
  const char* suite = mbedtls_ssl_get_ciphersuite(ssl.get());
  if (suite != nullptr) cipher_suite = iana_name(suite);
  version = is_tls13(ssl.get()) ? "TLS1.3" : "TLS1.2";
  const char* protocol = mbedtls_ssl_get_alpn_protocol(ssl.get());
  if (protocol != nullptr) alpn = protocol;
  TrafficSecrets::Ciphers ciphers = secrets.take_ciphers(cipher_suite);
  const bool server = context->impl().server;
  sealer = std::move(server ? ciphers.server : ciphers.client);
  opener = std::move(server ? ciphers.client : ciphers.server);
  state = State::kOpen;
  return Status();
}

Status MbedTlsSession::read_records() {
  while (opener != nullptr && !peer_closed) {
    const std::string_view record = take_record();
    if (record.empty()) break;
    if (!open_record(record)) {
      // The library reads the rest of this one, and only it knows where the next begins.
      if (record.size() == RecordCipher::kHeaderBytes) opener.reset();
      const std::string_view rest = std::exchange(input, record);
      GATEHOUSE_RETURN_IF_ERROR(read_by_library());
      input = rest;
    }
    free_buffer(partial);
  }
  // Without input, too: that is when a server of TLS 1.3 sends its ticket.
  return peer_closed ? Status() : read_by_library();
}

// The next record, or only its header if it is none for the opener; "" until there is that much.
std::string_view MbedTlsSession::take_record() {
  const auto wanted = [](std::string_view header) {
    return std::max(RecordCipher::record_bytes(header), RecordCipher::kHeaderBytes);
  };
  if (partial.empty() && input.size() >= RecordCipher::kHeaderBytes &&
      input.size() >= wanted(input)) {
    const std::string_view record = input.substr(0, wanted(input));
    input.remove_prefix(record.size());
    return record;
  }
  if (!gather(RecordCipher::kHeaderBytes) || !gather(wanted(partial))) return {};
  return partial;
}

// From the input, until `partial` has that many. False: the input ends before.
bool MbedTlsSession::gather(size_t bytes) {
  const std::string_view more = input.substr(0, bytes - std::min(bytes, partial.size()));
  partial += more;
  input.remove_prefix(more.size());
  return partial.size() >= bytes;
}

bool MbedTlsSession::open_record(std::string_view record) {
  char* const counter = next_read_sequence(ssl.get());
  const auto sequence = codec::load_big_endian<uint64_t>(counter);
  if (!opener->open(sequence, record, plaintext)) return false;
  codec::store_big_endian(counter, sequence + 1);
  forget_empty_records(ssl.get());
  return true;
}

Status MbedTlsSession::read_by_library() {
  idle = false;
  for (;;) {
    unsigned char first[kFirstPieceBytes];
    sent_before = sent_records;
    const int got = mbedtls_ssl_read(ssl.get(), first, sizeof(first));
    if (got > 0) {
      plaintext.append(reinterpret_cast<const char*>(first), static_cast<size_t>(got));
      idle = false;
      const size_t rest = mbedtls_ssl_get_bytes_avail(ssl.get());
      if (rest == 0) continue;
      const size_t size = plaintext.size();
      plaintext.resize(size + rest);
      const int more = mbedtls_ssl_read(
          ssl.get(), reinterpret_cast<unsigned char*>(plaintext.data()) + size, rest);
      plaintext.resize(size + static_cast<size_t>(std::max(more, 0)));
      if (more < 0) return fail_with(more);
      continue;
    }
    if (got == MBEDTLS_ERR_SSL_PEER_CLOSE_NOTIFY) {
      peer_closed = true;
      return Status();
    }
    if (got == MBEDTLS_ERR_SSL_WANT_READ || got == 0 || is_new_session_ticket(got)) {
      if (makes_progress()) continue;
      if (input.empty()) return Status();
      return fail_with(MBEDTLS_ERR_SSL_INTERNAL_ERROR);
    }
    return fail_with(got);
  }
}

// Ends the session. The alert is sent unless the call that failed has sent one.
Status MbedTlsSession::fail(Status status, uint8_t alert) {
  state = State::kFailed;
  failure = std::move(status);
  if (!has_sent_alert()) {
    static_cast<void>(
        mbedtls_ssl_send_alert_message(ssl.get(), MBEDTLS_SSL_ALERT_LEVEL_FATAL, alert));
  }
  return failure;
}

Status MbedTlsSession::fail_with(int error) {
  if (error == MBEDTLS_ERR_SSL_FATAL_ALERT_MESSAGE) {
    state = State::kFailed;  // and no alert: the peer has left
    failure = unavailable("remote error: tls: " + alert_name(received_alert(ssl.get())));
    return failure;
  }
  if (error == MBEDTLS_ERR_SSL_PEER_CLOSE_NOTIFY) {
    state = State::kFailed;
    failure = closed("connection closed by the peer during the handshake");
    return failure;
  }
  if (error == MBEDTLS_ERR_SSL_NO_CLIENT_CERTIFICATE) {
    return fail(Status(StatusCode::kUnauthenticated, "tls: client did not present a certificate"),
                MBEDTLS_SSL_ALERT_MSG_BAD_CERT);
  }
  std::string_view reason;
  if (has_sent_alert() && sent_alert.has_value()) reason = reason_for_sent_alert(*sent_alert);
  return fail(closed(reason.empty() ? error_text(error) : std::string(reason)),
              state == State::kHandshake ? MBEDTLS_SSL_ALERT_MSG_HANDSHAKE_FAILURE
                                         : MBEDTLS_SSL_ALERT_MSG_UNEXPECTED_MESSAGE);
}

// TLS 1.3 hides the type of what it encrypts, but a call that fails sends nothing else.
bool MbedTlsSession::has_sent_alert() const {
  return sent_records != sent_before && (last_sent_type == kAlertRecord || is_tls13(ssl.get()));
}

Status MbedTlsSession::write_records(std::string_view bytes) {
  sent_before = sent_records;
  if (sealer != nullptr) return seal_records(bytes);
  while (!bytes.empty()) {
    // One record a call; on_send always takes all, so there is no "want write".
    const int written = mbedtls_ssl_write(
        ssl.get(), reinterpret_cast<const unsigned char*>(bytes.data()), bytes.size());
    if (written <= 0) return fail_with(written);
    bytes.remove_prefix(static_cast<size_t>(written));
  }
  return Status();
}

Status MbedTlsSession::seal_records(std::string_view bytes) {
  const int limit = mbedtls_ssl_get_max_out_record_payload(ssl.get());  // a peer may have set one
  if (limit <= 0) return fail_with(limit);
  const size_t most = std::min(static_cast<size_t>(limit), RecordCipher::kMaxDataBytes);
  output.reserve(output.size() + bytes.size() +
                 (bytes.size() / most + 1) * RecordCipher::kMaxOverheadBytes);
  char* const counter = next_write_sequence(ssl.get());
  for (size_t at = 0; at < bytes.size(); at += most) {
    const auto sequence = codec::load_big_endian<uint64_t>(counter);
    codec::store_big_endian(counter, sequence + 1);
    sealer->seal(sequence, bytes.substr(at, most), output);
  }
  return Status();
}

void MbedTlsSession::write_close_notify() {
  // It can only fail for want of memory or sequence numbers, and then the peer sees a truncated
  // stream, as it should.
  static_cast<void>(mbedtls_ssl_close_notify(ssl.get()));
}

Status MbedTlsSession::refuse(Status why) {
  sent_before = sent_records;
  return fail(std::move(why), MBEDTLS_SSL_ALERT_MSG_UNEXPECTED_MESSAGE);
}

}  // namespace

Status prepare_sessions(Context::Impl& context) {
  export_secrets(context.config.get());
  if (context.server) {
    mbedtls_ssl_conf_sni(context.config.get(), MbedTlsSession::on_server_name, nullptr);
  }
  return Status();
}

Result<std::unique_ptr<Session::Impl>> Session::Impl::create(std::shared_ptr<const Context> context,
                                                             std::string host) {
  auto session = std::make_unique<MbedTlsSession>(std::move(context), std::move(host));
  GATEHOUSE_RETURN_IF_ERROR(session->start());
  return std::unique_ptr<Impl>(std::move(session));
}

}  // namespace gatehouse::tls
