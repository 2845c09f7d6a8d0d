// What a ReadTxn answers from a tree. Private to the room.
#pragma once

#include <cstdint>
#include <vector>

#include "member/mvcc/store.h"
#include "member/mvcc/tree.h"

namespace gatehouse::mvcc {

using etcd::kAllKeys;

// At which moment a tree is read.
inline constexpr Revision kNow = end_of(INT64_MAX);

inline Revision moment_of(int64_t at, int64_t revision) {
  return at <= 0 || at >= revision ? kNow : end_of(at);
}

inline Item item_of(const KeyVersion& version) {
  return {version.key(), version.modified(), version.created(), version.version(),
          version.checksum()};
}

int64_t count_keys(const Tree& tree, const KeyRange& range, Revision moment);
void list_keys(const Tree& tree, const KeyRange& range, Revision moment, int64_t limit,
               std::vector<Item>& out);

// Whether a compaction to `revision` leaves the version: the newest of its key that is not above
// `revision`, unless it is a deletion before it.
bool survives(const Tree& tree, std::string_view key, Revision version, int64_t revision);
// The same for checksums, which are to be etcd's. There a key that one revision deletes and puts
// again ends with the deletion.
bool is_hashed(const Tree& tree, std::string_view key, Revision version, int64_t revision);
// Whether that is so of any version; with `only_living` of one that is no deletion.
bool any_is_hashed(const Tree& tree, int64_t revision, bool only_living);

}  // namespace gatehouse::mvcc
