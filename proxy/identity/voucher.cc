#include "proxy/identity/voucher.h"

#include <utility>

#include "etcd/web_token.h"

namespace gatehouse::identity {

Result<std::unique_ptr<Voucher>> Voucher::open(const Options& options, Clock now) {
  Result<std::unique_ptr<tls::WebSignature>> signature =
      tls::WebSignature::open(options.algorithm, "", options.key_file);
  if (!signature.ok()) return signature.status();
  // A key that cannot sign so is found now, not by the first client.
  const Result<std::string> trial = (*signature)->sign("");
  if (!trial.ok()) return trial.status();
  return std::unique_ptr<Voucher>(
      new Voucher(options.algorithm, *std::move(signature), std::move(now)));
}

Voucher::Voucher(std::string algorithm, std::unique_ptr<tls::WebSignature> signature, Clock now)
    : algorithm_(std::move(algorithm)), signature_(std::move(signature)), now_(std::move(now)) {}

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
  Token token{"", revision, now_s + kLifeS};
  const std::string text = etcd::web_token_text(algorithm_, {user, revision, token.ends_s});
  const Result<std::string> signature = signature_->sign(text);
  if (!signature.ok()) return "";
  token.text = etcd::signed_web_token(text, *signature);
  const MutexLock lock(mutex_);
  if (tokens_.size() >= kMaxTokens) tokens_.clear();
  return tokens_.insert_or_assign(user, std::move(token)).first->second.text;
}

}  // namespace gatehouse::identity
