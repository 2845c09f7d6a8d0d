#include "common/websocket/frames.h"

#include <gtest/gtest.h>

#include <random>
#include <string>

#include "tests/common/seed.h"
#include "tests/common/websocket/client_frame.h"

namespace gatehouse::websocket {
namespace {

using testing::client_frame;
using Event = FrameReader::Event;
using namespace std::string_literals;

constexpr size_t kMax = 100'000;

// What a reader makes of the bytes, in pieces of at most `most`.
std::string read(std::string_view bytes, size_t most = SIZE_MAX, size_t max_message = kMax) {
  FrameReader reader(max_message);
  std::string out;
  while (!bytes.empty()) {
    std::string piece(bytes.substr(0, most));
    std::string_view rest = piece;
    for (;;) {
      const Event event = reader.next(rest);
      if (event == Event::kNone) {
        EXPECT_TRUE(rest.empty());
        break;
      }
      static constexpr const char* kNames[] = {"", "message", "ping", "pong", "close", "broken"};
      out += kNames[static_cast<int>(event)];
      if (event == Event::kBroken) {
        return out + " " + std::to_string(static_cast<int>(reader.error_code())) + " " +
               reader.error();
      }
      out += "(" + std::string(reader.payload()) + ") ";
    }
    bytes.remove_prefix(piece.size());
  }
  return out;
}

TEST(FrameReader, Messages) {
  EXPECT_EQ(read(client_frame(0x81, "one") + client_frame(0x82, "two") + client_frame(0x81, "")),
            "message(one) message(two) message() ");
}

// RFC 6455 section 5.7: a masked text frame as given there.
TEST(FrameReader, TheExampleOfTheRfc) {
  EXPECT_EQ(read("\x81\x85\x37\xfa\x21\x3d\x7f\x9f\x4d\x51\x58"), "message(Hello) ");
}

TEST(FrameReader, FragmentsWithAControlFrameBetween) {
  const std::string bytes = client_frame(0x01, "on") + client_frame(0x89, "beat") +
                            client_frame(0x00, "e, ") + client_frame(0x8a, "") +
                            client_frame(0x80, "two") + client_frame(0x81, "three");
  const std::string all = "ping(beat) pong() message(one, two) message(three) ";
  for (size_t most = 1; most <= bytes.size(); ++most) EXPECT_EQ(read(bytes, most), all) << most;
}

TEST(FrameReader, EveryFormOfLength) {
  for (const size_t size : {125, 126, 127, 0xffff, 0x10000}) {
    const std::string text(size, 'x');
    EXPECT_EQ(read(client_frame(0x81, text), 1000), "message(" + text + ") ") << size;
  }
}

TEST(FrameReader, Close) {
  EXPECT_EQ(read(client_frame(0x88, "")), "close() ");
  EXPECT_EQ(read(client_frame(0x88, "\x03\xe8 bye")), "close(\x03\xe8 bye) ");
  EXPECT_EQ(read(client_frame(0x88, "\x03")), "broken 1002 a close code has two bytes");
}

TEST(FrameReader, WhatBreaksTheProtocol) {
  EXPECT_EQ(read("\x81\x01x"), "broken 1002 a client's frame must be masked");
  EXPECT_EQ(read(client_frame(0xc1, "x")), "broken 1002 no extension was negotiated");
  EXPECT_EQ(read(client_frame(0x83, "x")), "broken 1002 unknown opcode");
  EXPECT_EQ(read(client_frame(0x8b, "x")), "broken 1002 unknown opcode");
  EXPECT_EQ(read(client_frame(0x80, "x")), "broken 1002 nothing to continue");
  EXPECT_EQ(read(client_frame(0x01, "x") + client_frame(0x81, "y")),
            "broken 1002 a message within a message");
  EXPECT_EQ(read(client_frame(0x09, "x")), "broken 1002 a control frame is one and small");
  EXPECT_EQ(read(client_frame(0x89, std::string(126, 'x'))),
            "broken 1002 a control frame is one and small");
}

TEST(FrameReader, TooBigIsSaidBeforeItComes) {
  EXPECT_EQ(read(client_frame(0x81, std::string(10, 'x')), 1000, 10), "message(xxxxxxxxxx) ");
  EXPECT_EQ(read(client_frame(0x81, std::string(11, 'x')).substr(0, 6), 1000, 10),
            "broken 1009 message too big");
  EXPECT_EQ(read(client_frame(0x01, "12345678") + client_frame(0x80, "901"), 1000, 10),
            "broken 1009 message too big");
  EXPECT_EQ(read("\x81\xff\xff\xff\xff\xff\xff\xff\xff\xffmask"s), "broken 1009 message too big");
}

TEST(FrameReader, RandomBytesInAnyPieces) {
  const uint64_t seed = test_seed();
  SCOPED_TRACE("seed " + std::to_string(seed));
  std::mt19937_64 random(seed);
  for (int i = 0; i < 2000; ++i) {
    std::string bytes = client_frame(random() % 2 ? 0x81 : 0x01, "abc") + client_frame(0x80, "d");
    for (int flips = 0; flips < 3; ++flips) bytes[random() % bytes.size()] ^= 1 << (random() % 8);
    const std::string whole = read(bytes);
    EXPECT_EQ(read(bytes, 1), whole);
    EXPECT_EQ(read(bytes, 1 + random() % 5), whole);
  }
}

std::string frame(std::string_view payload) {
  std::string out;
  append_frame(out, Opcode::kText, payload);
  return out;
}

TEST(AppendFrame, Lengths) {
  EXPECT_EQ(frame(""), "\x81\0"s);
  EXPECT_EQ(frame("Hello"), "\x81\x05Hello");  // RFC 6455 section 5.7
  const std::string medium(126, 'x');
  EXPECT_EQ(frame(medium), "\x81\x7e\0\x7e"s + medium);
  const std::string large(0x10000, 'x');
  EXPECT_EQ(frame(large), "\x81\x7f\0\0\0\0\0\1\0\0"s + large);
}

TEST(AppendFrame, Close) {
  std::string out;
  append_close(out, CloseCode::kMessageTooBig, "why");
  EXPECT_EQ(out, "\x88\x05\x03\xf1why");
  out.clear();
  append_close(out, CloseCode::kNormal, std::string(200, 'x'));
  EXPECT_EQ(out, "\x88\x7d\x03\xe8" + std::string(123, 'x'));
}

}  // namespace
}  // namespace gatehouse::websocket
