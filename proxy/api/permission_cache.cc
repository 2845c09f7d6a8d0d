#include "proxy/api/permission_cache.h"

#include <algorithm>
#include <utility>

namespace gatehouse::proxy::api {

PermissionCache::Client* PermissionCache::find(std::string_view credentials) {
  const auto found = by_credentials_.find(credentials);
  if (found == by_credentials_.end()) return nullptr;
  clients_.splice(clients_.begin(), clients_, found->second);
  return &clients_.front();
}

std::optional<PermittedAt> PermissionCache::knows(std::string_view credentials,
                                                  const etcd::KeyRange& range, bool allowed,
                                                  uint64_t now_ms) {
  Client* const client = find(credentials);
  if (client == nullptr) return std::nullopt;
  Known* found = nullptr;
  for (Known& known : client->known) {
    if (known.allowed != allowed || known.until_ms <= now_ms) continue;
    if (found != nullptr && known.at.revision <= found->at.revision) continue;
    if (allowed ? known.range().covers(range) : range.covers(known.range())) found = &known;
  }
  if (found == nullptr) return std::nullopt;
  found->used_ms = now_ms;
  return found->at;
}

void PermissionCache::remember(std::string_view credentials, const etcd::KeyRange& range,
                               bool allowed, uint64_t until_ms, PermittedAt at) {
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
  std::vector<Known>& known = client->known;
  size_t bytes = range.key.size() + range.end.size();
  for (Known& each : known) {
    bytes += each.key.size() + each.end.size();
    if (each.allowed != allowed || each.key != range.key || each.end != range.end) continue;
    each.until_ms = each.used_ms = until_ms;
    each.at = at;
    return;
  }
  // A permission replaces what was known about its parts.
  std::erase_if(known, [&](const Known& each) {
    const bool replaced = allowed && range.covers(each.range());
    if (replaced) bytes -= each.key.size() + each.end.size();
    return replaced;
  });
  while (known.size() >= kMaxRanges || bytes > kMaxClientBytes) {
    bytes -= known.front().key.size() + known.front().end.size();
    known.erase(known.begin());
  }
  known.push_back({std::string(range.key), std::string(range.end), allowed, until_ms, until_ms,
                   next_id_++, at});
}

bool PermissionCache::has_read_more(std::string_view credentials, const etcd::KeyRange& outer,
                                    const etcd::KeyRange& range) {
  const Client* const client = find(credentials);
  return client != nullptr && std::ranges::any_of(client->known, [&](const Known& known) {
           return known.allowed && !range.covers(known.range()) &&
                  (outer.covers(known.range()) || known.range().covers(outer));
         });
}

std::vector<PermissionCache::Permission> PermissionCache::renewable(std::string_view credentials,
                                                                    const etcd::KeyRange& range,
                                                                    uint64_t now_ms) {
  Client* const client = find(credentials);
  if (client == nullptr) return {};
  std::vector<Permission> batch;
  bool covered = false;
  for (Known& known : client->known) {
    if (!known.allowed || known.used_ms + kInUseMs <= now_ms) continue;
    if (batch.size() == kMaxRenewed) {
      if (covered) break;
      batch.clear();
    }
    batch.push_back({known.id, known.range()});
    if (!known.range().covers(range)) continue;
    covered = true;
    known.used_ms = now_ms;
  }
  if (!covered) batch.clear();
  return batch;
}

std::vector<PermissionCache::Permission> PermissionCache::renew(std::string_view credentials,
                                                                const std::vector<uint64_t>& ids,
                                                                uint64_t until_ms, PermittedAt at) {
  Client* const client = find(credentials);
  if (client == nullptr) return {};
  std::vector<Permission> renewed;
  for (Known& known : client->known) {
    if (known.until_ms > until_ms || !std::ranges::binary_search(ids, known.id)) continue;
    if (known.until_ms == until_ms && known.at.revision >= at.revision) continue;
    known.until_ms = until_ms;
    known.at = at;
    renewed.push_back({known.id, known.range()});
  }
  return renewed;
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

}  // namespace gatehouse::proxy::api
