#include "common/codec/crc32c.h"
#include "common/codec/fixed.h"
#include "member/backup/clock.h"
#include "member/backup/waiter.h"
#include "tests/member/backup/support.h"

namespace gatehouse::backup {
namespace {

TEST(BackupFormat, RoundTripsAndDetectsEveryFlipAndTruncation) {
  const std::vector<Record> records{{5, 2, 3, 900, raft::Payload("one")},
                                    {8, 3, 3, 100, raft::Payload("the clock was set back")}};
  const Header header{1, 2, 3, records.back().point(), {4, 2, 800, 77}, 4, 5, 0, 1};
  const Header manifest{.minimum_lease_ttl = 6};
  EXPECT_EQ(decode_object(Kind::kSnapshot, encode_object(Kind::kSnapshot, manifest))->header,
            manifest);
  const std::string bytes =
      encode_object(Kind::kSegment, header, encode_records(header.after, records));
  const Object object = *decode_object(Kind::kSegment, bytes);
  EXPECT_EQ(object.header, header);
  EXPECT_EQ(*decode_records(object), records);
  EXPECT_TRUE(is_damage(decode_object(Kind::kPart, bytes).status()));
  for (size_t i = 0; i < bytes.size(); ++i) {
    std::string flipped = bytes;
    flipped[i] ^= 1;
    EXPECT_TRUE(is_damage(decode_object(Kind::kSegment, flipped).status())) << i;
    EXPECT_TRUE(is_damage(decode_object(Kind::kSegment, bytes.substr(0, i)).status())) << i;
  }
}

TEST(BackupFormat, ALaterVersionIsNotDamage) {
  std::string bytes = encode_object(Kind::kHead, {}).substr(0, 128);
  bytes[8] = 2;
  codec::append_little_endian(bytes, codec::crc32c(bytes));
  EXPECT_EQ(decode_object(Kind::kHead, bytes).status().to_string(),
            "Unimplemented: format version 2 requires a newer release of Gatehouse");
}

TEST(BackupFormat, IgnoresForeignNames) {
  const std::string name = "000000000004-000000000008-000000000003-1700000000000.log";
  EXPECT_EQ(SegmentName::parse(name)->path("g"), "g/log/" + name);
  for (const std::string& other : {name + "~", "._" + name, name.substr(1), std::string()}) {
    EXPECT_FALSE(SegmentName::parse(other)) << other;
  }
  EXPECT_EQ(generation_name(kTestStartMs, 42), "20231114T221320Z-00000042");
  EXPECT_FALSE(is_generation_name("lost+found"));
}

TEST(BackupWaiter, AbandonsAnOperationThatHangs) {
  std::function<void(Status)> late;
  {
    Waiter waiter;
    const auto hang = [&](const auto& deliver) { late = deliver; };
    const auto cancel = [&](const auto&) { waiter.cancel(); };
    EXPECT_EQ(waiter.wait<Status>("x", 1, hang).code(), StatusCode::kUnavailable);
    EXPECT_EQ(waiter.wait<Status>("x", 3'600'000, cancel).code(), StatusCode::kCanceled);
  }
  late(Status());
}

TEST(BackupClockTest, ParsesTheCommonSpellingsOfATimeZone) {
  for (const char* text :
       {"2023-11-14T22:13:20Z", "2023-11-15T00:13:20+0200", "2023-11-14 22:13:20.000+00",
        "2023-11-14 18:43:20 -0330", "2023-11-14T17:13:20,0-05:00", "2023-11-14 22:13:20 UTC"})
    EXPECT_EQ(parse_time(text), kTestStartMs) << text;
  for (const char* text : {"", "2023-11-14", "2023-11-14T22:13:20", "2023-11-14T22:13:20+020",
                           "2023-11-14T22:13:20+2500", "2023-11-14 22:13:20 UTC+2"})
    EXPECT_EQ(parse_time(text), std::nullopt) << text;
}

}  // namespace
}  // namespace gatehouse::backup
