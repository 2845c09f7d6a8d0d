#include "member/backup/writer/ages.h"

#include <algorithm>

#include "common/codec/fixed.h"
#include "common/codec/sha256.h"

namespace gatehouse::backup {
namespace {

uint64_t age_key(const std::string& name) {
  codec::Sha256 hash;
  hash.update(name);
  const codec::Sha256::Digest digest = hash.finish();
  return codec::load_little_endian<uint64_t>(reinterpret_cast<const char*>(digest.data()));
}

}  // namespace

uint64_t Ages::observe(const std::string& name) {
  const MutexLock lock(mutex_);
  const int64_t now_ms = now();
  return static_cast<uint64_t>(now_ms - since_ms_.try_emplace(age_key(name), now_ms).first->second);
}

void Ages::retain(const std::vector<std::string>& names) {
  const MutexLock lock(mutex_);
  std::map<uint64_t, int64_t> kept;
  for (const std::string& name : names)
    kept.insert(*since_ms_.try_emplace(age_key(name), now()).first);
  since_ms_ = std::move(kept);
}

Ages::Table Ages::save() const {
  const MutexLock lock(mutex_);
  Table table;
  for (const auto& [key, since_ms] : since_ms_)
    table[key] = static_cast<uint64_t>(now() - since_ms);
  return table;
}

void Ages::load(const std::string& path, const Table& table) {
  const MutexLock lock(mutex_);
  const int64_t written_ms = since_ms_.try_emplace(age_key(path), now()).first->second;
  for (const auto& [key, age_ms] : table) {
    int64_t& since_ms = since_ms_.try_emplace(key, written_ms).first->second;
    since_ms = std::min(since_ms, written_ms - static_cast<int64_t>(age_ms));
  }
}

}  // namespace gatehouse::backup
