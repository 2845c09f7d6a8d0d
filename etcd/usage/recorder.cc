#include "etcd/usage/recorder.h"

#include <utility>

#include "etcd/access/credentials.h"

namespace gatehouse::usage {

Recorder::Recorder(env::Executor& executor, Meter& meter, Options options)
    : executor_(executor),
      shard_(meter.add_shard(executor.now_ms())),
      options_(std::move(options)) {}

std::string_view Recorder::user_of(const rpc::Metadata& metadata, const env::PeerInfo& peer) {
  using Kind = etcd::Credentials::Kind;
  if (metadata.empty() && !peer.certificate_verified) return {};
  const etcd::Credentials credentials = etcd::credentials_of(metadata, peer);
  if (credentials.kind == Kind::kNone) return {};
  const bool token = credentials.kind == Kind::kToken;
  if (const std::string* known = token ? users_.find(credentials.value) : nullptr) return *known;
  std::optional<std::string> user = options_.identify(metadata, peer);
  if (!user) return kUnknownUser;
  last_user_ = *std::move(user);
  if (token && !last_user_.empty()) users_.add(credentials.value, last_user_);
  return last_user_;
}

const MethodInfo& Recorder::method_info(std::string_view path) {
  if (const auto found = methods_.find(path); found != methods_.end()) return found->second;
  return methods_.emplace(path, MethodInfo(path)).first->second;
}

}  // namespace gatehouse::usage
