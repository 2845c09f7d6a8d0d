#include "member/replica/shared_rows.h"

#include <algorithm>
#include <string_view>

#include "member/schema/revision.h"

namespace gatehouse::replica {

int64_t find_differing_revision(const backend::Reader& own, int64_t own_revision,
                                const backend::Reader& received) {
  using backend::Bucket;
  using schema::RevisionKey;
  constexpr int64_t kComparedRevisions = 10'000;
  const RevisionKey first(
      schema::Revision{std::max<int64_t>(own_revision - kComparedRevisions, 0), 0});
  int64_t differing = 0;
  own.scan(Bucket::kKey, first, "", [&](std::string_view key, std::string_view value) {
    const auto row = schema::parse_revision_key(key);
    if (!row) return true;
    std::string_view theirs;
    const bool differs =
        received.get(Bucket::kKey, key, theirs)
            ? theirs != value
            : received.get(Bucket::kKey, RevisionKey(row->revision, !row->tombstone), theirs);
    if (differs) differing = row->revision.main;
    return !differs;
  });
  return own.damage().ok() && received.damage().ok() ? differing : 0;
}

}  // namespace gatehouse::replica
