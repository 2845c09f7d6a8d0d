// Any bytes as the response to a proof: keys that are found have the count that it reports.
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>

#include "common/base/check.h"
#include "proxy/keys/proof.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  namespace etcd = gatehouse::etcd;
  namespace keys = gatehouse::keys;
  const std::optional<etcd::Proof> proof =
      etcd::parse_proof({reinterpret_cast<const char*>(data), size});
  if (!proof) return 0;
  keys::Tree tree;
  tree.put(keys::EntryRef::parse("\n\1a\30\2"));
  const etcd::ProofQuery query{.range = {"a", "c"}, .since = 2, .values = size % 2 == 0};
  const keys::Finding finding = keys::judge(tree, 5, query, *proof, 9);
  CHECK(!finding.keys || finding.keys->count(query.range) == static_cast<size_t>(proof->count));
  CHECK(finding.complete_to <= 9);
  return 0;
}
