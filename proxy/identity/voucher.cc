#include "proxy/identity/voucher.h"

#include <span>
#include <utility>

#include "common/codec/base64.h"
#include "common/codec/sha256.h"
#include "common/env/entropy.h"
#include "etcd/access/credentials.h"
#include "etcd/web_token.h"

namespace gatehouse::identity {
namespace {

// A ticket is this prefix, the name, a colon and the MAC. Both are in base64.
constexpr std::string_view kTicketPrefix = "gatehouse-ticket:";

std::string random_key() {
  std::string key(codec::Sha256::kDigestBytes, '\0');
  env::SystemEntropy().fill(std::as_writable_bytes(std::span(key)));
  return key;
}

std::string digest_of(std::string_view bytes) {
  const codec::Sha256::Digest digest = codec::sha256(bytes);
  return {digest.begin(), digest.end()};
}

// The time taken does not reveal a prefix of the MAC.
bool same_secret(std::string_view a, std::string_view b) {
  if (a.size() != b.size()) return false;
  volatile unsigned difference = 0;
  for (size_t i = 0; i < a.size(); ++i)
    difference = difference | static_cast<unsigned char>(a[i] ^ b[i]);
  return difference == 0;
}

}  // namespace

Result<std::unique_ptr<Voucher>> Voucher::open(const Options& options, Clock now) {
  Result<std::unique_ptr<tls::WebSignature>> signature =
      tls::WebSignature::open(options.algorithm, "", options.key_file);
  if (!signature.ok()) return signature.status();
  // A key that cannot sign so is found now, not by the first client.
  const Result<std::string> trial = (*signature)->sign("");
  if (!trial.ok()) return trial.status();
  return std::unique_ptr<Voucher>(new Voucher(options, *std::move(signature), std::move(now)));
}

Voucher::Voucher(Options options, std::unique_ptr<tls::WebSignature> signature, Clock now)
    : options_(std::move(options)),
      signature_(std::move(signature)),
      now_(std::move(now)),
      ticket_key_(random_key()) {}

std::string Voucher::ticket_for(std::string_view user) const {
  const MutexLock lock(mutex_);
  if (const auto known = tickets_.find(user); known != tickets_.end()) return known->second;
  if (tickets_.size() >= kMaxTokens) tickets_.clear();
  return tickets_.emplace(user, compute_ticket(user)).first->second;
}

std::string Voucher::compute_ticket(std::string_view user) const {
  // The outer hash has an input of fixed length, which rules out length extension.
  const std::string mac = digest_of(ticket_key_ + digest_of(user));
  return std::string(kTicketPrefix) + codec::base64_encode(user) + ':' + codec::base64_encode(mac);
}

std::optional<std::string> Voucher::user_of(std::string_view ticket) const {
  if (!ticket.starts_with(kTicketPrefix)) return std::nullopt;
  const std::string_view rest = ticket.substr(kTicketPrefix.size());
  Result<std::string> user = codec::base64_decode(rest.substr(0, rest.find(':')));
  if (!user.ok()) return std::nullopt;
  {
    const MutexLock lock(mutex_);
    const auto known = tickets_.find(*user);
    if (known != tickets_.end() && same_secret(ticket, known->second)) return *std::move(user);
  }
  if (!same_secret(ticket, compute_ticket(*user))) return std::nullopt;
  return *std::move(user);
}

std::optional<std::string> Voucher::caller_of(const rpc::Metadata& metadata) const {
  static const env::PeerInfo no_certificate;
  const etcd::Credentials caller = etcd::credentials_of(metadata, no_certificate);
  return caller.kind == etcd::Credentials::Kind::kToken ? user_of(caller.value) : std::nullopt;
}

void Voucher::remove_tickets(rpc::Metadata& metadata) {
  std::erase_if(metadata, [](const auto& entry) {
    return entry.second.find(kTicketPrefix) != std::string::npos;
  });
}

std::string Voucher::sign(const std::string& user, uint64_t revision) const {
  const std::string text =
      etcd::web_token_text(options_.algorithm, {user, revision, now_() + kLifeS});
  const Result<std::string> signature = signature_->sign(text);
  return signature.ok() ? etcd::signed_web_token(text, *signature) : "";
}

std::string Voucher::token_for(const std::string& user) {
  const uint64_t revision = this->revision();
  const int64_t now_s = now_();
  {
    const MutexLock lock(mutex_);
    const auto known = tokens_.find(user);
    if (known != tokens_.end() && known->second.revision == revision &&
        now_s < known->second.ends_s - kLifeS / 2) {
      return known->second.text;
    }
  }
  Token token{sign(user, revision), revision, now_s + kLifeS};
  if (token.text.empty()) return "";
  const MutexLock lock(mutex_);
  if (tokens_.size() >= kMaxTokens) tokens_.clear();
  return tokens_.insert_or_assign(user, std::move(token)).first->second.text;
}

}  // namespace gatehouse::identity
