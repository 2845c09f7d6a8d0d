#include "proxy/quota/refusals.h"

#include <algorithm>
#include <functional>

#include "etcd/usage/names.h"

namespace gatehouse::quota {

void Refusals::add(const Writer& writer, std::string_view connection, uint64_t now_ms) {
  std::erase_if(entries_,
                [now_ms](const Entry& each) { return each.refused_ms + kKeepMs < now_ms; });
  const std::string_view directory = writer.directory.substr(0, usage::kMaxNameBytes);
  auto entry = std::ranges::find_if(
      entries_, [directory](const Entry& each) { return each.refusal.directory == directory; });
  if (entry == entries_.end()) {
    if (entries_.size() == kMaxWriters) return;
    entry = entries_.emplace(entry, Refusal{.directory = std::string(directory)});
  }
  entry->refusal.offered_bytes = writer.offered_bytes;
  entry->refused_ms = now_ms;
  if (!entry->named_ms || *entry->named_ms + kKeepMs <= now_ms) {
    entry->unnamed_connection = connection;
  }
}

std::vector<Refusal> Refusals::identify(std::string_view connection, std::string_view user,
                                        uint64_t now_ms) {
  std::vector<Refusal> named;
  for (Entry& entry : entries_) {
    if (entry.unnamed_connection != connection) continue;
    entry.unnamed_connection.reset();
    entry.named_ms = now_ms;
    entry.refusal.user = user;
    entry.refusal.client = connection;
    named.push_back(entry.refusal);
  }
  return named;
}

void Refusals::set_client(std::string_view directory, std::string_view client) {
  for (Entry& entry : entries_) {
    if (entry.refusal.directory == directory) entry.refusal.client = client;
  }
}

std::vector<Refusal> Refusals::current(uint64_t now_ms) const {
  std::vector<Refusal> current;
  for (const Entry& entry : entries_) {
    if (entry.named_ms && entry.refused_ms + kKeepMs >= now_ms) current.push_back(entry.refusal);
  }
  std::ranges::sort(current, std::greater(), &Refusal::offered_bytes);
  return current;
}

}  // namespace gatehouse::quota
