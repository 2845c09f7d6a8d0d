// Seeded changes to the file of a running or stopped store: every answer, copy and later commit is
// right or fails, and every change to a page in use is detected.
//
// GATEHOUSE_DAMAGE_SEEDS is the number of seeds.
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdlib>
#include <functional>
#include <iostream>
#include <map>
#include <random>

#include "etcd/key_value.h"
#include "member/backend/salvage.h"
#include "member/mvcc/range_cursor.h"
#include "tests/member/backend/backend_for_test.h"
#include "tests/member/mvcc/store_for_test.h"

namespace gatehouse::mvcc {
namespace {

using backend::Bucket;

class DamageTrial {
 public:
  DamageTrial(uint64_t seed, std::map<std::string, int>& counts) : random_(seed), counts_(counts) {
    backend::Options options = backend::manual_options();
    options.persist_freelist = below(4) == 0;
    backend_ = backend::open_backend(disk_, options);
    store_ = *Store::open(*backend_, {});
    for (int round = 0; round < 4; ++round) {
      older_files_.push_back(file_bytes());
      previous_ = contents_;
      EXPECT_TRUE(write(round == 0 ? 150 : 20).ok());
      contents_ = backend::contents_of(*backend_->read());
    }
  }

  void run() {
    const bool running = below(2) == 0;
    if (running) {
      run_reads();
      check_copy();
      rewrite();
    } else {
      damage();
    }
    store_.reset();
    backend_.reset();
    check_restart();
    if (!running) check_salvage();
    ++counts_[std::string(running ? "running, " : "stopped, ") +
              (harmful_ ? "detected" : "harmless")];
  }

 private:
  static constexpr size_t kPage = backend::kDefaultPageBytes;
  static constexpr size_t kKeys = 60;
  using Read = std::function<Result<std::string>()>;

  size_t below(size_t bound) { return random_() % bound; }
  static std::string key_of(size_t n) { return "key" + std::to_string(n); }

  std::string file_bytes() {
    std::string bytes(backend_->size_bytes(), '\0');
    const auto file = disk_.open("db", env::OpenMode::kRead);
    EXPECT_TRUE((*file)->read_at(0, std::as_writable_bytes(std::span(bytes))).ok());
    return bytes;
  }

  Status write(int changes) {
    for (int i = 0; i < changes; ++i) {
      const std::string value(below(40) == 0 ? 9000 : below(300),
                              static_cast<char>('a' + below(26)));
      const auto txn = store_->write();
      if (below(8) == 0) {
        txn->delete_range(key_of(below(kKeys)), {});
      } else {
        txn->put(key_of(below(kKeys)), value, 0);
      }
      txn->finish();
      const std::array others{Bucket::kLease, Bucket::kAuthUsers, Bucket::kMembers};
      if (below(2) == 0) backend_->writer().put(others[below(3)], key_of(below(kKeys)), value);
    }
    store_->publish();
    Status committed = backend_->commit();
    store_->publish();  // a view of the file instead of the write buffer
    return committed;
  }

  Status copy_to(std::string& bytes) {
    return backend_->snapshot([&](uint64_t, std::string_view piece) {
      bytes += piece;
      return Status();
    });
  }

  void damage() {
    const std::string file = file_bytes();
    std::string in_use;  // free pages are zeros
    ASSERT_TRUE(copy_to(in_use).ok());
    const std::string zeros(kPage, '\0');
    std::string page;
    size_t at = 0;
    do {
      at = below(file.size() / kPage) * kPage;
      page = file.substr(at, kPage);
      const std::string& older = older_files_[below(older_files_.size())];
      const size_t kind = below(5);
      if (kind < 3) {
        const std::array<size_t, 3> spans{32, 256, kPage};  // header, elements, anywhere
        char& byte = page[below(spans[kind])];
        byte = static_cast<char>(byte ^ 1 << below(8));
      } else if (kind == 3) {
        page = zeros;
      } else {
        // An earlier content of this page, or a misdirected write.
        page = older.substr(
            at < older.size() && below(2) == 0 ? at : below(older.size() / kPage) * kPage, kPage);
      }
    } while (page == file.substr(at, kPage));
    in_meta_ = at < 2 * kPage;
    harmful_ = !in_meta_ && in_use.substr(at, kPage) != zeros;
    ASSERT_TRUE((*disk_.open("db", env::OpenMode::kReadWrite))->write_at(at, page).ok());
  }

  static Result<std::string> drain(RangeCursor cursor, std::string out) {
    while (!cursor.done() && cursor.status().ok()) cursor.read(out.size() + 1000, out);
    GATEHOUSE_RETURN_IF_ERROR(cursor.status());
    return out;
  }

  static void add_list_reads(const std::shared_ptr<const View>& view, const etcd::RangeQuery& query,
                             std::vector<Read>& reads) {
    reads.emplace_back([=]() -> Result<std::string> {
      RangeOutcome outcome;
      GATEHOUSE_RETURN_IF_ERROR(range(*view, query, outcome));
      std::string out;
      append_range_fields(outcome, out);
      return out;
    });
    reads.emplace_back(
        [=] { return drain(RangeCursor::after(view, query, end_of(query.revision)), ""); });
    // A slow client, whose response began before the damage.
    RangeCursor begun = RangeCursor::after(view, query, end_of(query.revision));
    std::string start;
    begun.read(100, start);
    reads.emplace_back([=] { return drain(begun, start); });
  }

  void add_key_reads(const std::shared_ptr<const View>& view, const std::string& key,
                     std::vector<Read>& reads) {
    reads.emplace_back([=]() -> Result<std::string> {
      const std::array<std::string_view, 2> keys{key, "absent"};
      std::array<std::string_view, 2> records;
      if (!view->newest_records(keys, records)) return backend::damage_error("get");
      return std::string(records[0]);
    });
    reads.emplace_back([this, key]() -> Result<std::string> {  // as a compare reads it
      RangeOutcome outcome;
      GATEHOUSE_RETURN_IF_ERROR(range(store_->read(), {.key = key}, outcome));
      return std::string(outcome.records.empty() ? "" : outcome.records[0]);
    });
  }

  std::vector<Read> all_reads() {
    const auto view = store_->view();
    const auto past = static_cast<int64_t>(50 + below(50));
    std::vector<Read> reads;
    for (size_t i = 0; i < kKeys; ++i) add_key_reads(view, key_of(i), reads);
    for (const auto target :
         {etcd::SortTarget::kKey, etcd::SortTarget::kMod, etcd::SortTarget::kValue}) {
      add_list_reads(view,
                     {.key = "k",
                      .range_end = "l",
                      .revision = below(2) == 0 ? past : view->revision(),
                      .sort_order = 1,
                      .sort_target = static_cast<int32_t>(target),
                      .keys_only = below(4) == 0},
                     reads);
    }
    reads.emplace_back([=]() -> Result<std::string> {
      std::string events;
      const bool intact = view->history(past, INT64_MAX, [&](const View::Row& row) {
        events.append(schema::RevisionKey(row.revision, row.tombstone).view()).append(row.record);
        return true;
      });
      if (!intact) return backend::damage_error("history");
      return events;
    });
    reads.emplace_back([this]() -> Result<std::string> {
      const Result<HashResult> hash = store_->hash_kv(0);
      GATEHOUSE_RETURN_IF_ERROR(hash.status());
      return std::to_string(hash->hash);
    });
    std::ranges::shuffle(reads, random_);
    return reads;
  }

  void run_reads() {
    // Without reads, a copy or a commit is the first to meet the damage.
    const std::vector<Read> reads = below(2) == 0 ? all_reads() : std::vector<Read>();
    std::vector<std::string> expected;
    expected.reserve(reads.size());
    for (const Read& read : reads) expected.push_back(*read());
    damage();
    for (size_t i = 0; i < reads.size(); ++i) {
      const Result<std::string> answer = reads[i]();
      ++counts_[answer.ok() ? "reads answered" : "reads refused"];
      ASSERT_TRUE(answer.ok() ? *answer == expected[i]
                              : harmful_ && backend::is_damage(answer.status()));
    }
  }

  void check_copy() {
    if (below(2) == 0) return;
    std::string bytes;
    ASSERT_EQ(copy_to(bytes).ok(), !harmful_);
    if (harmful_) return;
    ASSERT_TRUE(disk_.replace_contents("copy", bytes).ok());
    EXPECT_TRUE(backend::contents_of(
                    *backend::open_backend(disk_, backend::manual_options(), "copy")->read()) ==
                contents_);
  }

  // Nothing that writes pages may give the damage a valid checksum.
  void rewrite() {
    const size_t kind = below(3);
    if (kind == 0) {
      // It does not read the freelist, so it may succeed and leave the damage behind.
      const bool packed = backend_->defragment().ok();
      ASSERT_TRUE(packed || harmful_);
      if (packed) harmful_ = false;
    } else if (kind == 1) {
      // As a compaction does.
      for (const Bucket bucket : {Bucket::kKey, Bucket::kLease}) {
        std::erase_if(contents_[static_cast<size_t>(bucket)], [&](const auto& row) {
          if (below(3) != 0) return false;
          backend_->writer().remove(bucket, row.first);
          return true;
        });
      }
      backend_->writer().end();
      ASSERT_TRUE(backend_->commit().ok() || harmful_);
    }
    EXPECT_EQ(backend_->verify().ok(), !harmful_);
    in_meta_ = false;  // the scrub has restored it
  }

  void check_restart() {
    const auto opened = backend::Backend::open(disk_, "db", backend::manual_options());
    ASSERT_EQ(opened.status().code(), harmful_ ? StatusCode::kDataLoss : StatusCode::kOk)
        << opened.status().message();
    if (harmful_) return;
    // Without its last meta page, the file is as after a crash, and the log supplies the rest.
    const backend::Contents found = backend::contents_of(*(*opened)->read());
    EXPECT_TRUE(found == contents_ || (in_meta_ && found == previous_));
  }

  // Every row is right, and every missing one lies in a reported gap.
  static bool accounts_for(const backend::Remains& remains, backend::Contents contents) {
    for (size_t i = 0; i < contents.size(); ++i) {
      for (const backend::Change& row : remains.rows[i]) {
        const auto original = contents[i].extract(std::string(row.key));
        if (original.empty() || original.mapped() != row.value) return false;
      }
    }
    for (const backend::Remains::Gap& gap : remains.gaps) {
      std::erase_if(contents[static_cast<size_t>(gap.bucket)], [&](const auto& row) {
        return row.first >= gap.low && (gap.high.empty() || row.first < gap.high);
      });
    }
    return contents == backend::Contents();
  }

  void check_salvage() {
    const Result<backend::Remains> remains = backend::salvage(disk_, "db");
    ASSERT_TRUE(remains.ok()) << remains.status().message();
    EXPECT_LE(remains->gaps.size(), 1U);
    EXPECT_TRUE(accounts_for(*remains, contents_) || accounts_for(*remains, previous_));
  }

  std::mt19937_64 random_;
  std::map<std::string, int>& counts_;
  env::SimFileSystem disk_;
  std::unique_ptr<backend::Backend> backend_;
  std::unique_ptr<Store> store_;
  std::vector<std::string> older_files_;
  backend::Contents contents_;
  backend::Contents previous_;  // of the commit before
  bool harmful_ = false;        // a page in use has changed
  bool in_meta_ = false;
};

TEST(Integrity, SeededChangesGiveNoWrongAnswer) {
  const char* const given = std::getenv("GATEHOUSE_DAMAGE_SEEDS");
  const uint64_t seeds = given != nullptr ? std::stoull(given) : 300;
  std::map<std::string, int> counts;
  for (uint64_t seed = 1; seed <= seeds && !HasFailure(); ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    DamageTrial(seed, counts).run();
  }
  for (const auto& [what, count] : counts) std::cout << what << ": " << count << '\n';
  EXPECT_EQ(counts.size(), 6U) << "an outcome was never reached";
}

}  // namespace
}  // namespace gatehouse::mvcc
