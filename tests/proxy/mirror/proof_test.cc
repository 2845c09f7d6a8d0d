// What proofs show about a store, for chosen and for random histories with lost events.
#include "proxy/keys/proof.h"

#include <gtest/gtest.h>

#include <map>
#include <random>
#include <string>
#include <vector>

#include "common/codec/proto_fields.h"
#include "etcd/fields.h"
#include "proxy/mirror/store.h"
#include "tests/common/seed.h"

namespace gatehouse::mirror {
namespace {

using keys::Completeness;
using keys::Finding;

using Versions = std::map<std::string, int64_t>;  // the revision at which each key was written

std::string record_of(const std::string& key, int64_t revision, bool with_value = true) {
  const std::string value = with_value ? std::to_string(revision) : "";
  std::string record;
  etcd::append_key_value(record, {.key = key, .modified = revision, .value = value});
  return record;
}

std::string response_to(const etcd::ProofQuery& query, const Versions& cluster) {
  std::string response;
  int64_t count = 0;
  for (const auto& [key, revision] : cluster) {
    if (!query.range.contains(key)) continue;
    ++count;
    if (revision <= query.since) continue;
    codec::append_bytes_field(response, etcd::fields::RangeResponse::kKvs,
                              record_of(key, revision, query.values));
  }
  codec::append_int64_field(response, etcd::fields::RangeResponse::kCount, count);
  return response;
}

Finding prove(const View& view, const etcd::ProofQuery& query, const Versions& cluster,
              int64_t revision) {
  const std::string response = response_to(query, cluster);
  return judge(view.tree, view.revision, query, etcd::parse_proof(response).value(), revision);
}

Versions versions_in(const Tree& tree, const KeyRange& range) {
  Versions versions;
  tree.visit(range, [&](const Entry& entry) {
    versions[std::string(entry.key())] = std::stoll("0" + std::string(entry.value()));
    return true;
  });
  return versions;
}

TEST(Proof, Table) {
  struct Row {
    const char* what;
    Versions cluster;  // at revision 9
    int64_t store_revision;
    bool values;
    bool known;
    int64_t complete_to;
    bool contradicted;
  };
  const std::vector<Row> rows{
      {"the same", {{"a", 2}, {"b", 4}}, 5, false, true, 9, false},
      {"a put is on its way", {{"a", 2}, {"b", 7}}, 5, true, true, 6, false},
      {"the same without its value", {{"a", 2}, {"b", 7}}, 5, false, false, 6, false},
      {"a put was lost", {{"a", 2}, {"b", 7}}, 7, true, true, 6, true},
      {"a deletion is on its way", {{"a", 2}}, 8, true, false, 9, false},
      {"a deletion was lost", {{"a", 2}}, 9, true, false, 9, true},
      {"a creation hides no deletion", {{"a", 2}, {"c", 8}}, 5, true, false, 7, false},
      {"no old key is left", {{"c", 8}}, 5, true, true, 7, false},
      {"an old key is missing", {{"a", 2}, {"b", 4}, {"c", 1}}, 5, true, false, 9, true},
  };
  for (const Row& row : rows) {
    SCOPED_TRACE(row.what);
    View view{.revision = row.store_revision};
    view.tree.put(EntryRef::parse(record_of("a", 2)));
    view.tree.put(EntryRef::parse(record_of("b", 4)));
    const Finding finding =
        prove(view, {.range = etcd::kAllKeys, .since = 3, .values = row.values}, row.cluster, 9);
    EXPECT_EQ(finding.keys.has_value(), row.known);
    if (finding.keys) {
      EXPECT_EQ(versions_in(*finding.keys, etcd::kAllKeys), row.cluster);
    }
    EXPECT_EQ(finding.complete_to, row.complete_to);
    EXPECT_EQ(finding.contradicted, row.contradicted);
  }
}

TEST(Proof, NoLostOrLateEventMakesAnAnswerWrong) {
  std::mt19937_64 random(test_seed());
  size_t answers = 0;
  for (int round = 0; round < 400; ++round) {
    const bool lossy = round % 2 == 0;
    Store store;
    store.reset(Tree(), 1);
    Versions cluster;
    std::vector<std::pair<std::string, bool>> events(2);  // by revision: the key, and if it is put
    for (int step = 0; step < 200; ++step) {
      const auto revision = std::ssize(events);
      const std::string key(1, static_cast<char>('a' + random() % 6));
      const bool put = !cluster.contains(key) || random() % 3 != 0;
      events.emplace_back(key, put);
      put ? static_cast<void>(cluster[key] = revision) : static_cast<void>(cluster.erase(key));
      while (store.revision() < revision && random() % 4 != 0) {
        const int64_t next = store.revision() + 1;
        const auto& [changed, is_put] = events[static_cast<size_t>(next)];
        if (!lossy || random() % 20 != 0) {
          is_put ? store.put(next, EntryRef::parse(record_of(changed, next)))
                 : store.erase(next, make_tombstone(changed, next));
        }
        store.publish(next);
      }
      const bool whole = random() % 2 == 0;
      const KeyRange range = whole ? etcd::kAllKeys : KeyRange{"b", "e"};
      const Store::Basis basis = store.basis(range);
      const etcd::ProofQuery query{range, basis.complete_to, 0, /*values=*/random() % 2 == 0};
      const Finding finding = prove(*basis.view, query, cluster, revision);
      ASSERT_TRUE(lossy || !finding.contradicted);
      store.note_complete(*basis.view, whole ? std::nullopt : std::optional(range),
                          finding.complete_to);
      if (!finding.keys) continue;
      ++answers;
      Versions expected = cluster;
      std::erase_if(expected, [&](const auto& each) { return !range.contains(each.first); });
      ASSERT_EQ(versions_in(*finding.keys, range), expected);
    }
  }
  EXPECT_GT(answers, 40'000U);
}

TEST(Proof, AProofOfAnEarlierListSaysNothingAboutTheNext) {
  Store store;
  store.reset(Tree(), 5);
  const Store::Basis before = store.basis(etcd::kAllKeys);
  store.reset(Tree(), 6);
  store.note_complete(*before.view, std::nullopt, 9);
  EXPECT_EQ(store.basis(etcd::kAllKeys).complete_to, 6);
}

TEST(Completeness, RemembersRecentRangesAndWhatTheyContain) {
  Completeness complete(Completeness::Mark{.revision = 3});
  complete.raise({"b", "e"}, {.revision = 7});
  EXPECT_EQ(complete.of({"c", "d"}).revision, 7);
  EXPECT_EQ(complete.of({"a", "d"}).revision, 3);
  for (size_t i = 0; i < Completeness::kMaxRanges; ++i) {
    complete.raise({std::to_string(i), std::to_string(i) + "/"}, {.revision = 8});
  }
  EXPECT_EQ(complete.of({"c", "d"}).revision, 3);
}

}  // namespace
}  // namespace gatehouse::mirror
