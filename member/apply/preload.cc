#include "member/apply/preload.h"

#include <vector>

#include "member/apply/decode.h"
#include "member/apply/kv_request.h"

namespace gatehouse::apply {

void preload(const mvcc::View& view, std::span<const Request> requests) {
  using etcdserverpb::Compare;
  std::vector<mvcc::Item> items;
  for (const Request& request : requests) {
    if (PutView put; request.kind == Kind::kPut && parse_put(request.body, put)) {
      if (put.ignore_value || put.ignore_lease) view.items(put.key, {}, 0, 1, items);
    } else if (request.kind == Kind::kTxn) {
      const DecodedTxn txn(request);
      for (const Compare& compare : (*txn).compare()) {
        if (compare.target() != Compare::VALUE && compare.target() != Compare::LEASE) continue;
        view.items(compare.key(), {}, 0, 1, items);
      }
    }
  }
  std::vector<std::string_view> records;
  static_cast<void>(view.unverified_records(items, records));  // applying handles damage
}

}  // namespace gatehouse::apply
