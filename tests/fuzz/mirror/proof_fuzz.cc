// Any bytes as the response to a proof: keys that are found have the count that it reports.
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>

#include "common/base/check.h"
#include "proxy/mirror/proof.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  namespace etcd = gatehouse::etcd;
  namespace mirror = gatehouse::mirror;
  const std::optional<etcd::Proof> proof =
      etcd::parse_proof({reinterpret_cast<const char*>(data), size});
  if (!proof) return 0;
  mirror::Tree keys;
  keys.put(mirror::EntryRef::parse("\n\1a\30\2"));
  const etcd::ProofQuery query{.range = {"a", "c"}, .since = 2, .values = size % 2 == 0};
  const mirror::Finding finding = mirror::judge(keys, 5, query, *proof, 9);
  CHECK(!finding.keys || finding.keys->count(query.range) == static_cast<size_t>(proof->count));
  CHECK(finding.complete_to <= 9);
  return 0;
}
