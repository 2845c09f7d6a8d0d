#include "tests/conformance/odd_values/requests.h"

#include <array>
#include <functional>
#include <string_view>

#include "etcd/key_range.h"

namespace gatehouse::conformance {

namespace {

using namespace std::string_view_literals;

constexpr int64_t kFirstLease = 9001;
constexpr int64_t kLeases = 5;

// Whether it holds for an operation of any branch at any depth.
bool any_op(const pb::TxnRequest& txn, const std::function<bool(const pb::RequestOp&)>& holds) {
  const auto here_or_below = [&](const pb::RequestOp& op) {
    return op.has_request_txn() ? any_op(op.request_txn(), holds) : holds(op);
  };
  return std::any_of(txn.success().begin(), txn.success().end(), here_or_below) ||
         std::any_of(txn.failure().begin(), txn.failure().end(), here_or_below);
}

bool may_delete_and_put_one_key(const pb::TxnRequest& txn) {
  return any_op(txn, [&](const pb::RequestOp& one) {
    if (!one.has_request_delete_range()) return false;
    const etcd::KeyRange deleted{one.request_delete_range().key(),
                                 one.request_delete_range().range_end()};
    return any_op(txn, [&](const pb::RequestOp& other) {
      return other.has_request_put() && deleted.contains(other.request_put().key());
    });
  });
}

}  // namespace

// Twelve at most: lists of more keys are sorted by Go in an order of its own where they are equal.
std::string OddRequests::living_key() {
  constexpr std::array kOdd = {"\0"sv, "\xff\xff"sv};
  if (one_in(12)) return std::string(kOdd[static_cast<size_t>(below(kOdd.size()))]);
  return "o/" + std::string(1, static_cast<char>('a' + below(10)));
}

std::string OddRequests::any_key() {
  constexpr std::array kOdd = {""sv,      "\0"sv,   "\0\0"sv, "o/"sv,          "o0"sv,
                               "o/a\0"sv, "\xff"sv, "o/z"sv,  "\xff\xff\xff"sv};
  if (one_in(60)) return std::string(3000, 'k');
  if (one_in(6)) return std::string(kOdd[static_cast<size_t>(below(kOdd.size()))]);
  return living_key();
}

// Often of no interval, or of one that ends before it begins.
std::string OddRequests::end_of(const std::string& key) {
  switch (below(8)) {
    case 0:
      return std::string(1, '\0');
    case 1:
      return key;
    case 2:
      return key + '\0';
    case 3:
      return "o0";
    case 4:
    case 5:
      return any_key();
    default:
      return {};
  }
}

int64_t OddRequests::number() {
  constexpr std::array<int64_t, 12> kOdd = {-1,
                                            INT64_MAX,
                                            INT64_MIN,
                                            INT64_MAX - 1,
                                            INT64_MIN + 1,
                                            int64_t{1} << 31,
                                            INT32_MIN,
                                            -INT32_MAX,
                                            UINT32_MAX,
                                            int64_t{1} << 32,
                                            -2,
                                            1};
  return one_in(2) ? below(8) : kOdd[static_cast<size_t>(below(kOdd.size()))];
}

int64_t OddRequests::revision() { return one_in(3) ? number() : revision_ + 2 - below(30); }

int64_t OddRequests::lease() {
  if (!one_in(3)) return 0;
  return one_in(6) ? number() : kFirstLease + below(kLeases);
}

int OddRequests::enum_value(int known) {
  constexpr std::array kOdd = {-1, 7, 99, INT32_MAX, INT32_MIN};
  return static_cast<int>(one_in(8) ? kOdd[static_cast<size_t>(below(kOdd.size()))] : below(known));
}

pb::RangeRequest OddRequests::range() {
  pb::RangeRequest request;
  request.set_key(any_key());
  request.set_range_end(end_of(request.key()));
  if (one_in(3)) request.set_revision(revision());
  if (one_in(3)) request.set_limit(number());
  request.set_keys_only(one_in(6));
  request.set_count_only(one_in(8));
  request.set_serializable(one_in(3));
  if (one_in(4)) {
    request.set_sort_order(static_cast<pb::RangeRequest::SortOrder>(enum_value(3)));
    request.set_sort_target(static_cast<pb::RangeRequest::SortTarget>(enum_value(5)));
  }
  if (one_in(8)) request.set_min_mod_revision(revision());
  if (one_in(8)) request.set_max_mod_revision(revision());
  if (one_in(8)) request.set_min_create_revision(revision());
  if (one_in(8)) request.set_max_create_revision(revision());
  return request;
}

pb::PutRequest OddRequests::put() {
  pb::PutRequest request;
  request.set_key(one_in(40) ? "" : living_key());
  request.set_ignore_value(puts_may_keep_ && one_in(8));
  request.set_ignore_lease(puts_may_keep_ && one_in(8));
  if (!request.ignore_value() || one_in(6)) {
    request.set_value(one_in(10) ? ""
                                 : std::to_string(below(20)) + "/" + std::to_string(++values_));
  }
  if (!request.ignore_lease() || one_in(6)) request.set_lease(lease());
  request.set_prev_kv(one_in(2));
  return request;
}

pb::DeleteRangeRequest OddRequests::remove() {
  pb::DeleteRangeRequest request;
  request.set_key(one_in(2) ? any_key() : living_key());
  if (one_in(3)) request.set_range_end(end_of(request.key()));
  request.set_prev_kv(one_in(2));
  return request;
}

pb::Compare OddRequests::compare() {
  pb::Compare compare;
  compare.set_key(one_in(20) ? any_key() : living_key());
  if (one_in(4)) compare.set_range_end(end_of(compare.key()));
  compare.set_result(static_cast<pb::Compare::CompareResult>(enum_value(4)));
  compare.set_target(static_cast<pb::Compare::CompareTarget>(enum_value(5)));
  // Mostly what belongs to the target; else that of another, or none.
  switch (one_in(5) ? below(6) : int64_t{compare.target()}) {
    case pb::Compare::VERSION:
      compare.set_version(number());
      break;
    case pb::Compare::CREATE:
      compare.set_create_revision(revision());
      break;
    case pb::Compare::MOD:
      compare.set_mod_revision(revision());
      break;
    case pb::Compare::VALUE:
      compare.set_value(one_in(3) ? "" : std::to_string(below(20)));
      break;
    case pb::Compare::LEASE:
      compare.set_lease(lease());
      break;
    default:
      break;
  }
  return compare;
}

void OddRequests::fill(pb::RequestOp& op, int depth) {
  const int64_t kind = below(depth > 0 ? 40 : 31);
  if (kind < 12) {
    *op.mutable_request_put() = put();
  } else if (kind < 22) {
    *op.mutable_request_range() = range();
    if (!transactions_read_the_past_) op.mutable_request_range()->clear_revision();
  } else if (kind < 30) {
    if (puts_may_keep_) return fill(op, depth);
    *op.mutable_request_delete_range() = remove();
  } else if (kind > 30) {
    *op.mutable_request_txn() = txn(depth - 1);
  }  // else an operation that is none
}

pb::TxnRequest OddRequests::txn(int depth) {
  pb::TxnRequest request;
  for (int64_t n = below(3); n > 0; --n) *request.add_compare() = compare();
  const bool reads_only = one_in(6);
  for (auto* branch : {request.mutable_success(), request.mutable_failure()}) {
    for (int64_t n = below(4); n > 0; --n) {
      pb::RequestOp& op = *branch->Add();
      if (reads_only) {
        *op.mutable_request_range() = range();
      } else {
        fill(op, depth);
      }
    }
  }
  return request;
}

pb::TxnRequest OddRequests::txn() {
  puts_may_keep_ = one_in(3);
  pb::TxnRequest request = txn(2);
  puts_may_keep_ = true;
  if (may_delete_and_put_one_key(request)) {
    if (!sole_client_) return txn();
    spared_revisions_.insert(revision_ + 1);
  }
  return request;
}

pb::CompactionRequest OddRequests::compaction() {
  pb::CompactionRequest request;
  request.set_revision(one_in(3) ? number() : revision_ - below(60));
  if (spared_revisions_.contains(request.revision())) return compaction();
  request.set_physical(true);
  return request;
}

// None that would end while the requests go on.
pb::LeaseGrantRequest OddRequests::grant() {
  pb::LeaseGrantRequest request;
  request.set_id(one_in(8) ? number() : kFirstLease + below(kLeases));
  if (request.id() == 0) request.set_id(kFirstLease);  // each member would choose one
  request.set_ttl(one_in(8) ? INT64_MAX : 100'000 + below(1000));
  return request;
}

pb::LeaseRevokeRequest OddRequests::revoke() {
  pb::LeaseRevokeRequest request;
  request.set_id(one_in(8) ? number() : kFirstLease + below(kLeases));
  return request;
}

}  // namespace gatehouse::conformance
