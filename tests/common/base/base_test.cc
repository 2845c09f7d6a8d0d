#include <gtest/gtest.h>

#include <array>
#include <memory>
#include <string>

#include "common/base/buffers.h"
#include "common/base/result.h"
#include "common/base/saved_text.h"
#include "common/base/status.h"
#include "common/base/unique_function.h"

namespace gatehouse {
namespace {

TEST(Buffers, AreKeptUpToALimitAndFreedPastIt) {
  std::string buffer(1000, 'x');
  const size_t room = buffer.capacity();
  recycle_buffer(buffer, room);
  EXPECT_EQ(buffer, "");
  EXPECT_EQ(buffer.capacity(), room);
  recycle_buffer(buffer, room - 1);
  EXPECT_EQ(buffer.capacity(), std::string().capacity());
}

TEST(Status, NamesMatchGoAndPrometheus) {
  EXPECT_EQ(status_code_name(StatusCode::kOk), "OK");
  EXPECT_EQ(status_code_name(StatusCode::kCanceled), "Canceled");
  EXPECT_EQ(status_code_name(StatusCode::kUnauthenticated), "Unauthenticated");
}

TEST(Status, NumbersOfPeersOutsideTheEnumAreUnknown) {
  EXPECT_EQ(status_code_from_int(14), StatusCode::kUnavailable);
  EXPECT_EQ(status_code_from_int(17), StatusCode::kUnknown);
  EXPECT_EQ(status_code_from_int(-1), StatusCode::kUnknown);
}

TEST(Status, ContextPrefixesErrorsAndLeavesOkAlone) {
  EXPECT_EQ(not_found("no such file").with_context("a.yaml").to_string(),
            "NotFound: a.yaml: no such file");
  EXPECT_TRUE(Status().with_context("a.yaml").ok());
}

Result<int> half(int number) {
  if (number % 2 != 0) return invalid_argument("odd");
  return number / 2;
}

TEST(Result, CarriesAValueOrTheReason) {
  EXPECT_EQ(*half(8), 4);
  EXPECT_EQ(half(7).status(), invalid_argument("odd"));
}

TEST(Result, OwnsItsValueThroughCopiesMovesAndAssignments) {
  const auto token = std::make_shared<int>(1);
  {
    Result<std::shared_ptr<int>> first = token;
    Result<std::shared_ptr<int>> second = first;
    EXPECT_EQ(token.use_count(), 3);
    second = unavailable("lost");
    EXPECT_EQ(token.use_count(), 2);
    second = second.status().with_context("again");
    EXPECT_EQ(second.status(), unavailable("again: lost"));
    second = std::move(first);
    EXPECT_EQ(*second, token);
  }
  EXPECT_EQ(token.use_count(), 1);
  static_assert(!std::is_copy_constructible_v<Result<std::unique_ptr<int>>>);
}

TEST(ResultDeathTest, ValueOfAnErrorEndsTheProcessWithItsMessage) {
  EXPECT_DEATH((void)half(7).value(), "odd");
}

TEST(SavedText, IsUtf8WhateverTheEditor) {
  const auto read = [](std::string_view bytes) { return *decode_saved_text(bytes); };
  EXPECT_EQ(read("{}"), "{}");
  EXPECT_EQ(read("\xef\xbb\xbf{\"a\":\"\xc3\xbc\"}"), "{\"a\":\"\xc3\xbc\"}");
  EXPECT_EQ(read("\xef\xbb\xbf"), "");
  EXPECT_EQ(read("Z\xfcrich"), "Z\xfcrich");
  // "ü€😀" in both orders.
  EXPECT_EQ(read({"\xff\xfe\xfc\x00\xac\x20\x3d\xd8\x00\xde", 10}),
            "\xc3\xbc\xe2\x82\xac\xf0\x9f\x98\x80");
  EXPECT_EQ(read({"\xfe\xff\x00\xfc\x20\xac\xd8\x3d\xde\x00", 10}),
            "\xc3\xbc\xe2\x82\xac\xf0\x9f\x98\x80");
  EXPECT_EQ(with_unix_line_ends("a\r\nb\r\rc\n\n"), "a\nb\n\nc\n\n");
}

TEST(SavedText, IsNotRepaired) {
  using namespace std::string_view_literals;
  // Half a pair in two places, half a character, UTF-32, and what a power failure leaves.
  for (const std::string_view bytes : {"\xff\xfe\x3d\xd8\x61\x00"sv, "\xff\xfe\x61\x00\x3d\xd8"sv,
                                       "\xff\xfe\x61"sv, "\xff\xfe\0\0a\0\0\0"sv, "ab\0\0"sv}) {
    EXPECT_FALSE(decode_saved_text(bytes).ok());
  }
}

TEST(UniqueFunction, OwnsMoveOnlyCapturesSmallAndLarge) {
  auto small = std::make_unique<int>(7);
  UniqueFunction<int()> f = [small = std::move(small)] { return *small; };
  UniqueFunction<int()> g = std::move(f);
  EXPECT_FALSE(f);
  EXPECT_EQ(g(), 7);

  std::array<long, 16> large{};
  large[15] = 9;
  UniqueFunction<long()> h = [large] { return large[15]; };
  UniqueFunction<long()> i;
  i = std::move(h);
  EXPECT_EQ(i(), 9);
}

TEST(UniqueFunction, DestroysItsCaptureOnce) {
  auto counter = std::make_shared<int>(0);
  {
    UniqueFunction<void()> f = [counter] {};
    UniqueFunction<void()> g = std::move(f);
    g = nullptr;
    EXPECT_EQ(counter.use_count(), 1);
  }
  EXPECT_EQ(counter.use_count(), 1);
}

}  // namespace
}  // namespace gatehouse
