#include "proxy/services/permission_cache.h"

#include <algorithm>
#include <utility>

namespace gatehouse::services {

PermissionCache::Client* PermissionCache::find(std::string_view credentials) {
  const auto found = by_credentials_.find(credentials);
  if (found == by_credentials_.end()) return nullptr;
  clients_.splice(clients_.begin(), clients_, found->second);
  return &clients_.front();
}

bool PermissionCache::knows(std::string_view credentials, const etcd::KeyRange& range, bool allowed,
                            uint64_t now_ms) {
  const Client* const client = find(credentials);
  if (client == nullptr) return false;
  return std::any_of(client->known.begin(), client->known.end(), [&](const Known& known) {
    if (known.allowed != allowed || known.until_ms <= now_ms) return false;
    return allowed ? known.range().covers(range) : range.covers(known.range());
  });
}

void PermissionCache::remember(std::string_view credentials, const etcd::KeyRange& range,
                               bool allowed, uint64_t until_ms) {
  if (!allowed) revoke(credentials, range);
  if (range.key.size() + range.end.size() > kMaxRangeBytes) return;
  Client* client = find(credentials);
  if (client == nullptr) {
    if (clients_.size() == kMaxClients) {
      by_credentials_.erase(clients_.back().credentials);
      clients_.pop_back();
    }
    client = &clients_.emplace_front();
    client->credentials = credentials;
    by_credentials_[client->credentials] = clients_.begin();
  }
  Known known{std::string(range.key), std::string(range.end), allowed, until_ms};
  const auto same = std::find_if(
      client->known.begin(), client->known.end(),
      [&](const Known& each) { return each.key == known.key && each.end == known.end; });
  if (same != client->known.end()) {
    *same = std::move(known);
  } else if (client->known.size() < kMaxRanges) {
    client->known.push_back(std::move(known));
  } else {
    client->known[client->oldest++ % kMaxRanges] = std::move(known);
  }
}

void PermissionCache::revoke(std::string_view credentials, const etcd::KeyRange& range) {
  Client* const client = find(credentials);
  if (client == nullptr) return;
  std::erase_if(client->known,
                [&](const Known& each) { return each.allowed && each.range().covers(range); });
}

void PermissionCache::forget(std::string_view credentials) {
  if (Client* const client = find(credentials)) client->known.clear();
}

}  // namespace gatehouse::services
