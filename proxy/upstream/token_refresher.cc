#include "proxy/upstream/token_refresher.h"

#include <algorithm>

#include "etcd/access/credentials.h"
#include "etcd/client/methods.h"

namespace gatehouse::upstream {

std::string_view TokenRefresher::simple_token(const rpc::Metadata& metadata) {
  // 16 letters, a dot, and a log index of up to 20 digits.
  constexpr size_t kLetters = 16;
  constexpr size_t kMaxBytes = kLetters + 21;
  static const env::PeerInfo no_certificate;
  const etcd::Credentials caller = etcd::credentials_of(metadata, no_certificate);
  const bool simple = caller.kind == etcd::Credentials::Kind::kToken &&
                      caller.value.size() <= kMaxBytes && caller.value.find('.') == kLetters;
  return simple ? caller.value : std::string_view();
}

void TokenRefresher::refresh(std::string_view token) {
  const uint64_t now = executor_.now_ms();
  const uint64_t interval =
      std::max<uint64_t>(kMinIntervalMs, recent_.size() * kIntervalPerTokenMs);
  while (!recent_.empty() && recent_.front().sent_ms + interval <= now) {
    tokens_.erase(recent_.front().token);
    recent_.pop_front();
  }
  if (recent_.size() >= kMaxTokens || tokens_.contains(token)) return;
  Refresh& entry = recent_.emplace_back(Refresh{std::string(token), now, nullptr});
  tokens_.insert(entry.token);
  rpc::CallOptions options;
  options.metadata.emplace_back("token", entry.token);
  options.deadline_ms = now + interval;
  entry.call =
      rpc::call_unary(member_, client::kTxn.path, options, "",
                      [&entry](const rpc::CallResult&, std::string_view) { entry.call.reset(); });
}

}  // namespace gatehouse::upstream
