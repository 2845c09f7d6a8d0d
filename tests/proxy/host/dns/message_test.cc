// Messages as bytes: those that clients send, those that nobody should, and what comes back.
#include "proxy/host/dns/message.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/proxy/host/dns/response_text.h"

namespace gatehouse::dns {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;
using ::testing::SizeIs;

// "12 34 | 01 00": hex digits, and text between quotes.
std::string bytes(std::string_view notation) {
  std::string out;
  for (size_t i = 0; i < notation.size(); ++i) {
    if (notation[i] == '\'') {
      const size_t end = notation.find('\'', i + 1);
      out += notation.substr(i + 1, end - i - 1);
      i = end;
    } else if (notation[i] != ' ' && notation[i] != '|') {
      out += static_cast<char>(std::stoi(std::string(notation.substr(i, 2)), nullptr, 16));
      ++i;
    }
  }
  return out;
}

// dig +noedns db.local
constexpr char kPlain[] = "abcd 0100 0001 0000 0000 0000 | 02'db' 05'local' 00 0001 0001";

Name name(std::string_view text) { return Name::parse(text).value(); }

TEST(Message, ReadsAQuery) {
  const auto query = parse_query(bytes(kPlain));
  ASSERT_TRUE(query);
  EXPECT_EQ(query->id, 0xabcd);
  EXPECT_EQ(query->fault, Rcode::kNoError);
  EXPECT_TRUE(query->recursion_desired);
  ASSERT_TRUE(query->question);
  EXPECT_EQ(query->question->name, name("db.local"));
  EXPECT_EQ(query->question->type, Type::kA);
  EXPECT_FALSE(query->edns);
  EXPECT_EQ(udp_limit(*query), 512U);
}

TEST(Message, ReadsWhatAClientTakes) {
  const std::string head = "abcd 0100 0001 0000 0000 0001 | 02'db' 05'local' 00 0001 0001 | ";
  const struct {
    const char* size;
    size_t limit;
  } cases[] = {{"0000", 512}, {"0200", 512}, {"0258", 600}, {"04d0", 1232}, {"ffff", 1232}};
  for (const auto& each : cases) {
    // With a cookie, which is passed over.
    const auto query = parse_query(
        bytes(head + "00 0029 " + each.size + " 00008000 000c 000a 0008 0102030405060708"));
    ASSERT_TRUE(query && query->edns) << each.size;
    EXPECT_EQ(query->fault, Rcode::kNoError);
    EXPECT_TRUE(query->edns->dnssec_ok);
    EXPECT_EQ(udp_limit(*query), each.limit);
  }
}

TEST(Message, IsNotAnsweredWhenItIsNoQuery) {
  const std::string query = bytes(kPlain);
  for (size_t size = 0; size < 12; ++size) {
    EXPECT_FALSE(parse_query(std::string_view(query).substr(0, size))) << size;
  }
  EXPECT_FALSE(parse_query(bytes("abcd 8100 0001 0000 0000 0000 02'db' 05'local' 00 0001 0001")));
}

TEST(Message, SaysWhatIsWrongWithAQuery) {
  const struct {
    const char* what;
    const char* bytes;
    Rcode fault;
  } cases[] = {
      {"no question", "abcd 0100 0000 0000 0000 0000", Rcode::kFormErr},
      {"two questions", "abcd 0100 0002 0000 0000 0000 01'a' 00 0001 0001 01'b' 00 0001 0001",
       Rcode::kFormErr},
      {"an update", "abcd 2800 0001 0000 0000 0000 01'a' 00 0006 0001", Rcode::kNotImp},
      {"half a name", "abcd 0100 0001 0000 0000 0000 05'loc'", Rcode::kFormErr},
      {"half a question", "abcd 0100 0001 0000 0000 0000 01'a' 00 0001 00", Rcode::kFormErr},
      {"a pointer to itself", "abcd 0100 0001 0000 0000 0000 c00c 0001 0001", Rcode::kFormErr},
      {"a pointer back into its own name", "abcd 0100 0001 0000 0000 0000 01'a' c00c 0001 0001",
       Rcode::kFormErr},
      {"a pointer ahead", "abcd 0100 0001 0000 0000 0000 c012 0001 0001 01'a' 00", Rcode::kFormErr},
      {"a length that is none", "abcd 0100 0001 0000 0000 0000 40'a' 00 0001 0001",
       Rcode::kFormErr},
      {"a record that is missing", "abcd 0100 0001 0000 0000 0001 01'a' 00 0001 0001",
       Rcode::kFormErr},
      {"a record longer than the message",
       "abcd 0100 0001 0000 0000 0001 01'a' 00 0001 0001 00 0029 04d0 00000000 0001",
       Rcode::kFormErr},
      {"EDNS twice",
       "abcd 0100 0001 0000 0000 0002 01'a' 00 0001 0001 00 0029 04d0 00000000 0000 "
       "00 0029 04d0 00000000 0000",
       Rcode::kFormErr},
      {"EDNS of a name",
       "abcd 0100 0001 0000 0000 0001 01'a' 00 0001 0001 01'a' 00 0029 04d0 00000000 0000",
       Rcode::kFormErr},
      {"EDNS to come",
       "abcd 0100 0001 0000 0000 0001 01'a' 00 0001 0001 00 0029 04d0 00010000 0000",
       Rcode::kBadVers},
  };
  for (const auto& each : cases) {
    SCOPED_TRACE(each.what);
    const auto query = parse_query(bytes(each.bytes));
    ASSERT_TRUE(query);
    EXPECT_EQ(query->fault, each.fault);
    Response response;
    response.rcode = each.fault;
    const Told told = read_response(encode_response(*query, response, 512));
    EXPECT_EQ(told.id, 0xabcd);
    EXPECT_EQ(told.rcode, static_cast<int>(each.fault));
  }
}

TEST(Message, NamesMayPointBack) {
  // The header as a name: "a" at its third byte.
  const std::string message = bytes("0000 01'a' 00 | 01'b' c002 | 01'c' c005 | 00");
  size_t at = 9;
  EXPECT_EQ(Name::read(message, at), name("c.b.a"));
  EXPECT_EQ(at, 13U);
}

TEST(Message, ANameHasALongestLength) {
  std::string text(Name::kMaxLabelBytes, 'x');
  EXPECT_TRUE(Name::parse(text));
  EXPECT_FALSE(Name::parse(text + "x"));
  text += "." + text + "." + text + ".";
  EXPECT_TRUE(Name::parse(text + std::string(61, 'x')));
  EXPECT_FALSE(Name::parse(text + std::string(62, 'x')));
  EXPECT_FALSE(Name::parse(""));
  EXPECT_FALSE(Name::parse("a..b"));
  EXPECT_FALSE(Name::parse(".a"));
  EXPECT_EQ(Name::parse("."), Name());

  std::string wire;
  for (int i = 0; i < 127; ++i) wire += std::string("\x01x", 2);
  size_t at = 0;
  EXPECT_TRUE(Name::read(wire + '\0', at));
  EXPECT_EQ(at, 255U);
  at = 0;
  EXPECT_FALSE(Name::read(wire + std::string("\x01x\0", 3), at));
}

TEST(Message, ANameIsWithinAZoneByWholeLabels) {
  EXPECT_TRUE(name("db.Cluster.local").within(name("cluster.LOCAL")));
  EXPECT_TRUE(name("local").within(name("local")));
  EXPECT_TRUE(name("local").within(Name()));
  EXPECT_FALSE(name("local").within(name("db.local")));
  EXPECT_FALSE(name("mylocal").within(name("local")));
  // A label that ends like the zone as it is on the wire.
  Name odd = name("test");
  ASSERT_TRUE(odd.prepend("x\x05local"));
  EXPECT_FALSE(odd.within(name("local.test")));
}

Query ask(std::string_view of, std::optional<Edns> edns = std::nullopt) {
  Query query;
  query.id = 7;
  query.question = Question{name(of), Type::kA, kInternet};
  query.edns = edns;
  return query;
}

Response addresses(const Name& owner, int count) {
  Response response;
  response.authoritative = true;
  response.ttl_s = 60;
  for (int i = 0; i < count; ++i) {
    response.answers.push_back(
        {owner, Type::kA, {10, 0, static_cast<char>(i / 100), static_cast<char>(i % 100)}});
  }
  return response;
}

TEST(Message, WritesTheQuestionAsItCame) {
  const std::string encoded = encode_response(ask("Db.Local"), addresses(name("db.local"), 1), 512);
  // Header, question, and the owner as a pointer to it.
  EXPECT_EQ(encoded, bytes("0007 8400 0001 0001 0000 0000 | 02'Db' 05'Local' 00 0001 0001 | "
                           "c00c 0001 0001 0000003c 0004 0a000000"));
}

TEST(Message, WritesWhatIsCommonOfNamesOnce) {
  Response response = addresses(name("x1.db.local"), 1);
  response.answers.push_back({name("x2.db.LOCAL"), Type::kA, "abcd"});
  const std::string encoded = encode_response(ask("local"), response, 512);
  EXPECT_EQ(encoded.substr(23), bytes("02'x1' 02'db' c00c 0001 0001 0000003c 0004 0a000000 | "
                                      "02'x2' c01a 0001 0001 0000003c 0004 'abcd'"));
  EXPECT_THAT(read_response(encoded).answers,
              ElementsAre("x1.db.local. 60 A 10.0.0.0", "x2.db.local. 60 A 97.98.99.100"));
}

TEST(Message, IsCutWhereItIsTooLong) {
  const Response response = addresses(name("db.local"), 200);
  const Query query = ask("db.local", Edns{4096, false});
  const std::string cut = encode_response(query, response, udp_limit(query));
  EXPECT_LE(cut.size(), kMaxUdpBytes);
  EXPECT_GT(cut.size(), kMaxUdpBytes - 16);
  const Told told = read_response(cut);
  EXPECT_TRUE(told.truncated);
  EXPECT_EQ(told.edns_bytes, static_cast<int>(kMaxUdpBytes));

  const Told whole = read_response(encode_response(query, response, kMaxTcpBytes));
  EXPECT_FALSE(whole.truncated);
  EXPECT_THAT(whole.answers, SizeIs(200));
}

TEST(Message, IsWholeWithoutWhatIsAdditional) {
  Response response = addresses(name("db.local"), 1);
  response.additional.assign(100, {name("db.local"), Type::kA, "abcd"});
  const Told told = read_response(encode_response(ask("db.local"), response, 512));
  EXPECT_FALSE(told.truncated);
  EXPECT_THAT(told.answers, SizeIs(1));
  EXPECT_GT(told.additional.size(), 20U);
  EXPECT_LT(told.additional.size(), 100U);
}

// Beyond 16 KiB no pointer reaches.
TEST(Message, LongOnesNameWhatIsFarBehindInFull) {
  Response response;
  for (int i = 0; i < 2000; ++i) {
    response.answers.push_back({name("n" + std::to_string(i / 2) + ".db.local"), Type::kA, "abcd"});
  }
  const Told told = read_response(encode_response(ask("local"), response, kMaxTcpBytes));
  ASSERT_THAT(told.answers, SizeIs(2000));
  EXPECT_EQ(told.answers.back(), "n999.db.local. 0 A 97.98.99.100");
  EXPECT_THAT(told.authority, IsEmpty());
}

}  // namespace
}  // namespace gatehouse::dns
