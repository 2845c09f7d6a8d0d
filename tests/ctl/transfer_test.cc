#include <gtest/gtest.h>

#include <algorithm>
#include <random>

#include "ctl/client/key_cursor.h"
#include "ctl/transfer/entry_sorter.h"
#include "ctl/transfer/value_text.h"
#include "etcd/key_range.h"

namespace gatehouse::ctl {
namespace {

constexpr unsigned kTransferSeed = 20260301;

// Checks that a cursor returns exactly the keys in [first, end), with work that is linear in them.
void expect_linear_paging(std::vector<std::string> keys, const std::string& first,
                          const std::string& end) {
  std::sort(keys.begin(), keys.end());
  keys.erase(std::unique(keys.begin(), keys.end()), keys.end());
  const auto find = [&](const std::string& key) {
    return std::lower_bound(keys.begin(), keys.end(), key);
  };
  const auto find_end = [&](const std::string& key) {
    return key == etcd::kFromKey ? keys.end() : find(key);
  };
  int64_t counted = 0;
  int64_t requests = 0;
  const auto read = [&](const etcdserverpb::RangeRequest& request,
                        etcdserverpb::RangeResponse& page) {
    EXPECT_TRUE((etcd::KeyRange{first, end}.covers({request.key(), request.range_end()})));
    const auto from = find(request.key());
    page.set_count(find_end(request.range_end()) - from);
    page.set_more(page.count() > request.limit());
    for (int64_t i = 0; i < std::min(page.count(), request.limit()); ++i)
      page.add_kvs()->set_key(from[i]);
    counted += page.count();
    ++requests;
    return Status();
  };
  etcdserverpb::RangeRequest range;
  range.set_key(first);
  range.set_range_end(end);
  std::vector<std::string> listed;
  for (KeyCursor cursor(read, range, 1); *cursor.peek() != nullptr; cursor.next())
    listed.push_back((*cursor.peek())->key());
  EXPECT_TRUE(std::equal(listed.begin(), listed.end(), find(first), find_end(end)));
  // Without windows, each of 100,000 keys is counted 50 times.
  EXPECT_LT(counted, 30 * std::ssize(keys));
  EXPECT_LT(requests, std::ssize(keys) / 100);
}

TEST(KeyCursor, ReadsLongRangesExactlyAndInLinearTime) {
  std::mt19937 random(kTransferSeed);  // NOLINT(bugprone-random-generator-seed): repeatable
  const auto bytes_from = [&](std::string_view alphabet) {
    std::string key(1 + random() % 24, '\0');
    for (char& c : key)
      c = alphabet.empty() ? static_cast<char>(random()) : alphabet[random() % alphabet.size()];
    return key;
  };
  const std::function<std::string(int)> shapes[] = {
      [](int i) { return "/registry/pods/" + std::to_string(i); },
      [&](int i) {
        return "/" + std::to_string(i % 40) + "/a/long/common/part/" +
               bytes_from("0123456789abcdef");
      },
      [&](int) { return bytes_from(""); },
      [&](int) {
        return bytes_from({"\0\1\xff", 3});
      }};
  for (const auto& shape : shapes) {
    std::vector<std::string> keys(100'000);
    std::generate(keys.begin(), keys.end(), [&, i = 0]() mutable { return shape(i++); });
    SCOPED_TRACE(testing::Message()
                 << "seed " << kTransferSeed << ", " << value_excerpt(keys[0], false));
    expect_linear_paging(keys, std::string(1, '\0'), std::string(etcd::kFromKey));
    expect_linear_paging(keys, std::min(keys[1], keys[2]), std::max(keys[1], keys[2]));
  }
}

TEST(EntrySorter, MergesRunsRepeatedly) {
  SCOPED_TRACE(testing::Message() << "seed " << kTransferSeed);
  std::mt19937 random(kTransferSeed);  // NOLINT(bugprone-random-generator-seed): repeatable
  EntrySorter sorter(testing::TempDir(), 100'000);
  std::vector<std::tuple<std::string, uint64_t, std::string, int64_t>> expected;
  for (uint64_t line = 1; line <= 5'000; ++line) {
    const FileEntry entry{
        std::string(1 + random() % 3, static_cast<char>(random())),
        std::string(line % 999 == 0 ? 150'000 : random() % 50, static_cast<char>(line)),
        static_cast<int64_t>(random()), line};
    expected.emplace_back(entry.key, line, entry.value, entry.lease);
    ASSERT_TRUE(sorter.add(entry).ok());
  }
  std::sort(expected.begin(), expected.end());
  for (int pass = 0; pass < 2; ++pass) {
    decltype(expected) sorted;
    const Status status = sorter.for_each([&](const FileEntry& entry) {
      sorted.emplace_back(entry.key, entry.line, entry.value, entry.lease);
      return Status();
    });
    EXPECT_TRUE(status.ok() && sorted == expected);
  }
}

}  // namespace
}  // namespace gatehouse::ctl
