// Requests with values that no client means and some client sends: negative, huge, empty, inverted,
// of enums that are not there yet. Drawn from a seed, on few keys so that they meet.
#pragma once

#include <algorithm>
#include <cstdint>
#include <random>
#include <set>
#include <string>

#include "proto/rpc.pb.h"

namespace gatehouse::conformance {

namespace pb = etcdserverpb;

class OddRequests {
 public:
  explicit OddRequests(uint64_t seed) : random_(seed) {}

  // From now on transactions read no older revision. Members of etcd 3.6 and before leave out what
  // a transaction reads where nobody waits for the answer: they make its writes where the member
  // that was asked refused all of it for a revision that cannot be read.
  void let_transactions_read_the_present() { transactions_read_the_past_ = false; }

  // etcd loses a key that one revision deletes and puts again when it compacts to exactly that
  // revision, and ends at the next read of it. A sole client knows these revisions and spares
  // them. One of several does not, and so sends no such transaction.
  void share_the_store() { sole_client_ = false; }

  // The store's newest revision, which many of the numbers are near.
  void at_revision(int64_t revision) { revision_ = std::max(revision_, revision); }

  int64_t below(int64_t bound) {
    return static_cast<int64_t>(random_() % static_cast<uint64_t>(bound));
  }
  bool one_in(int64_t n) { return below(n) == 0; }

  pb::RangeRequest range();
  pb::PutRequest put();
  pb::DeleteRangeRequest remove();
  pb::TxnRequest txn();
  pb::CompactionRequest compaction();
  pb::LeaseGrantRequest grant();
  pb::LeaseRevokeRequest revoke();

 private:
  std::string living_key();
  std::string any_key();
  std::string end_of(const std::string& key);
  int64_t number();
  int64_t revision();
  int64_t lease();
  int enum_value(int known);
  pb::Compare compare();
  pb::TxnRequest txn(int depth);
  void fill(pb::RequestOp& op, int depth);

  std::mt19937_64 random_;
  int64_t revision_ = 1;
  int64_t values_ = 0;
  // Stock etcd panics on a put that keeps the value or lease of a key which its own transaction has
  // deleted, where the check for that overlooks the delete: a transaction has one or the other.
  bool puts_may_keep_ = true;
  bool transactions_read_the_past_ = true;
  bool sole_client_ = true;
  std::set<int64_t> spared_revisions_;
};

}  // namespace gatehouse::conformance
