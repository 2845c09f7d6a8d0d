#include "member/apply/results.h"

#include "common/base/check.h"
#include "common/codec/proto_fields.h"
#include "member/backend/cache_only.h"
#include "member/mvcc/range.h"

namespace gatehouse::apply {

etcd::RangeQuery PendingRead::query() const {
  etcd::RangeQuery query = options;
  query.key = key;
  query.range_end = range_end;
  return query;
}

void Results::append(const mvcc::ReadTxn& state, mvcc::Revision last, const etcd::RangeQuery& query,
                     uint32_t field, std::string& out) {
  if (!wanted_) return;
  if (pending_ == nullptr) {
    if (append_if_small(state, query, field, out)) return;
    pending_ = std::make_shared<PendingReads>();
  }
  PendingRead read{std::string(query.key), std::string(query.range_end), query,
                   query.revision > 0 ? mvcc::end_of(query.revision) : last, field};
  read.options.key = read.options.range_end = {};
  pending_->reads.push_back(std::move(read));
  codec::append_bool_field(out, PendingRead::kPlaceholder, true);
}

bool Results::append_if_small(const mvcc::ReadTxn& state, const etcd::RangeQuery& query,
                              uint32_t field, std::string& out) {
  // An older revision can have any number of keys that reach() does not count.
  if (query.revision > 0 && !query.range_end.empty()) return false;
  // A small result can take long to find, and the log waits meanwhile.
  const int64_t keys = mvcc::reach(state, query);
  inline_keys_ += keys;
  if (inline_keys_ > kMaxInlineKeys) return false;
  if (keys > 1 && query.sort_target == static_cast<int32_t>(etcd::SortTarget::kValue)) return false;
  mvcc::RangeOutcome outcome;
  backend::CacheOnly scope;
  const Status status = mvcc::range(state, query, outcome);
  if (scope.missed()) return false;
  // The request takes effect as on every other member; only its response fails, later.
  if (backend::is_damage(status)) return false;
  CHECK_MSG(status.ok(), status.message());
  inline_bytes_ += mvcc::range_fields_size(outcome);
  if (inline_bytes_ > kMaxInlineBytes) return false;
  if (field == 0) {
    mvcc::append_range_fields(outcome, out);
    return true;
  }
  for (const std::string_view record : outcome.records) {
    codec::append_bytes_field(out, field, record);
  }
  return true;
}

}  // namespace gatehouse::apply
