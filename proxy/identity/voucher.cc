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
  return std::unique_ptr<Voucher>(new Voucher(options, *std::move(signature), std::move(now)));
}

Voucher::Voucher(Options options, std::unique_ptr<tls::WebSignature> signature, Clock now)
    : options_(std::move(options)), signature_(std::move(signature)), now_(std::move(now)) {}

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
