#include "proxy/mirror/read_check.h"

#include <gtest/gtest.h>

#include <utility>
#include <vector>

namespace gatehouse::mirror {
namespace {

TEST(ChooseCheck, Table) {
  const std::vector<std::pair<ReadFacts, Check>> rows{
      // A lone get.
      {{.trusted = true, .mirror_keys = 5000}, Check::kProveRange},
      {{.automatic = true, .mirror_keys = 1}, Check::kNone},
      {{.automatic = true, .mirror_keys = 1, .worthwhile = true}, Check::kProveRange},
      {{.mirror_keys = 1, .heavy = true}, Check::kProveAlone},
      // A crowd of gets.
      {{.trusted = true, .mirror_keys = 100, .near = true, .crowd = true}, Check::kProveMirror},
      {{.mirror_keys = 100, .mirror_bytes = 1 << 20, .crowd = true}, Check::kProveRange},
      {{.trusted = true, .mirror_keys = 101, .near = true, .crowd = true}, Check::kProbe},
      {{.trusted = true, .mirror_keys = 101, .crowd = true}, Check::kProveRange},
      {{.automatic = true, .mirror_keys = 101, .near = true, .crowd = true}, Check::kProveRange},
      // Lists.
      {{.trusted = true, .mirror_keys = 5000, .range_keys = 100}, Check::kProveRange},
      {{.trusted = true, .mirror_keys = 5000, .range_keys = 1000}, Check::kProveAlone},
      {{.trusted = true, .mirror_keys = 5000, .range_keys = 1001}, Check::kProbe},
      {{.mirror_keys = 5000, .range_keys = 5000}, Check::kProveAlone},
      // After an inconclusive proof.
      {{.wants_proof = true, .mirror_keys = 50, .range_keys = 50}, Check::kNone},
      {{.trusted = true, .wants_proof = true, .mirror_keys = 500, .range_keys = 20}, Check::kNone},
      {{.wants_proof = true, .mirror_keys = 50, .crowd = true, .point = true}, Check::kProveRange},
      // Pages.
      {{.mirror_keys = 50, .range_keys = 50, .partial = true}, Check::kProveRange},
      {{.trusted = true, .mirror_keys = 500, .range_keys = 500, .partial = true}, Check::kProbe},
      {{.mirror_keys = 500, .range_keys = 500, .partial = true}, Check::kNone},
      {{.trusted = true, .mirror_keys = 500, .past = true}, Check::kProbe},
      {{.trusted = true, .mirror_keys = 50, .past = true}, Check::kNone},
  };
  for (size_t i = 0; i < rows.size(); ++i) {
    EXPECT_EQ(choose_check(rows[i].first), rows[i].second) << "row " << i;
  }
}

}  // namespace
}  // namespace gatehouse::mirror
