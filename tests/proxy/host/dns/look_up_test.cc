// Questions and what they are answered with, each through the bytes of both messages.
#include "proxy/host/dns/look_up.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>
#include <set>

#include "tests/proxy/host/dns/names_for_test.h"
#include "tests/proxy/host/dns/response_text.h"

namespace gatehouse::dns {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;
using ::testing::SizeIs;
using ::testing::UnorderedElementsAre;

constexpr int kOk = 0, kServFail = 2, kNxDomain = 3, kRefused = 5;

class LookUp : public ::testing::Test {
 protected:
  void serve(const std::vector<Written>& pairs) { index_.update(tree_of(pairs)); }

  Told ask(std::string_view name, Type type, uint16_t id = 0) {
    const std::optional<Query> query = parse_query(query_bytes(name, type, id));
    EXPECT_TRUE(query && query->fault == Rcode::kNoError);
    index_.set_vicinity(vicinity_);
    last_ = look_up(*query, index_, 42, log::Logger(), id);
    const Told told = read_response(encode_response(*query, last_.response, kMaxTcpBytes));
    EXPECT_EQ(told.authoritative, told.rcode != kRefused && told.rcode != kServFail);
    return told;
  }
  std::vector<std::string> answers(std::string_view name, Type type) {
    const Told told = ask(name, type);
    EXPECT_EQ(told.rcode, kOk);
    return told.answers;
  }

  Zones zones_{{*Name::parse("cluster.local"), *Name::parse("10.in-addr.arpa")}, "/skydns"};
  Index index_{zones_, log::Logger()};
  Vicinity vicinity_;
  Answer last_;
};

const std::string kSoa =
    "cluster.local. 5 SOA ns.dns.cluster.local. hostmaster.cluster.local. 42 7200 1800 86400 5";

TEST_F(LookUp, TagsBeyondTheIndexAreStillFound) {
  std::vector<Written> pairs = {
      {"/skydns/local/cluster/web/a", R"({"host":"10.0.0.1","tags":["eu"]})"},
      {"/skydns/local/cluster/web/b", R"({"host":"10.0.0.2","tags":["us"]})"}};
  for (int record = 0; record < 4; ++record) {
    std::string tags;
    for (int i = 0; i < 8000; ++i) tags += ",\"" + std::to_string(record * 8000 + i) + '"';
    pairs.push_back({"/skydns/local/cluster/noise/" + std::to_string(record),
                     R"({"tags":[)" + tags.substr(1) + "]}"});
  }
  serve(pairs);
  EXPECT_EQ(index_.tags().size(), Index::kMaxTagLists);
  EXPECT_THAT(answers("eu._tag.web.cluster.local", Type::kA),
              ElementsAre("eu._tag.web.cluster.local. 300 A 10.0.0.1"));
  serve({});
  EXPECT_THAT(index_.tags(), IsEmpty());
  EXPECT_EQ(index_.of_kind(Index::kUnindexedTags).size(), 0U);
}

TEST_F(LookUp, NearOnesFirstIfAsked) {
  vicinity_.interfaces = {{"\x0a\x01\x01\x07", std::string("\xff\xff\xff\0", 4)}};
  serve({{"/skydns/local/cluster/db/a", R"({"host":"10.1.2.1","port":1})"},
         {"/skydns/local/cluster/db/b", R"({"host":"10.1.1.1","port":1})"},
         {"/skydns/local/cluster/db/c", R"({"host":"10.1.1.2","port":1})"},
         {"/skydns/local/cluster/db/d", R"({"host":"10.1.1.7","port":1})"}});
  std::set<std::string> seconds;
  for (uint16_t id = 0; id < 32; ++id) {
    const std::vector<std::string> got = ask("_near.db.cluster.local", Type::kA, id).answers;
    ASSERT_THAT(got, SizeIs(4));
    EXPECT_EQ(got.front(), "_near.db.cluster.local. 300 A 10.1.1.7");
    EXPECT_EQ(got.back(), "_near.db.cluster.local. 300 A 10.1.2.1");
    seconds.insert(got[1]);
  }
  EXPECT_THAT(seconds, SizeIs(2)) << "equally near ones take turns";
  EXPECT_THAT(answers("_near.db.cluster.local", Type::kSrv),
              UnorderedElementsAre("_near.db.cluster.local. 300 SRV 30 100 1 d.db.cluster.local.",
                                   "_near.db.cluster.local. 300 SRV 31 50 1 b.db.cluster.local.",
                                   "_near.db.cluster.local. 300 SRV 31 50 1 c.db.cluster.local.",
                                   "_near.db.cluster.local. 300 SRV 32 100 1 a.db.cluster.local."));
  EXPECT_EQ(ask("_near.web.cluster.local", Type::kA).rcode, kNxDomain);
}

TEST_F(LookUp, AnAddressWithoutAKeyHasTheNamesOfItsServices) {
  zones_.names.push_back(*Name::parse("ip6.arpa"));
  serve({{"/skydns/com/elsewhere/a", R"({"host":"10.0.0.1"})"},
         {"/skydns/local/cluster/db/a", R"({"host":"10.0.0.1","ttl":5})"},
         {"/skydns/local/cluster/db/b", R"({"host":"10.0.0.11"})"},
         {"/skydns/local/cluster/db/c", R"({"host":"FD00:0::1a"})"}});
  EXPECT_THAT(answers("1.0.0.10.in-addr.arpa", Type::kPtr),
              ElementsAre("1.0.0.10.in-addr.arpa. 5 PTR a.db.cluster.local."));
  EXPECT_THAT(answers("1.0.0.10.in-addr.arpa", Type::kA), IsEmpty());
  EXPECT_EQ(ask("2.0.0.10.in-addr.arpa", Type::kPtr).rcode, kNxDomain);
  EXPECT_EQ(ask("257.0.0.10.in-addr.arpa", Type::kPtr).rcode, kNxDomain);
  const std::string v6 = "a.1.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.d.f.ip6.arpa";
  EXPECT_THAT(answers(v6, Type::kPtr), ElementsAre(v6 + ". 300 PTR c.db.cluster.local."));
}

TEST_F(LookUp, ANameStandsForAllBelowIt) {
  serve({{"/skydns/local/cluster/db/x1", R"({"host":"10.0.0.1","port":8080,"ttl":60})"},
         {"/skydns/local/cluster/db/x2", R"({"host":"10.0.0.2","port":8080})"},
         {"/skydns/local/cluster/db/x3", R"({"host":"fd00::3","port":8080})"},
         {"/skydns/local/cluster/dbx", R"({"host":"10.0.0.9"})"}});
  EXPECT_THAT(answers("x1.db.cluster.local", Type::kA),
              ElementsAre("x1.db.cluster.local. 60 A 10.0.0.1"));
  EXPECT_THAT(answers("x2.db.cluster.local", Type::kA),
              ElementsAre("x2.db.cluster.local. 300 A 10.0.0.2"));
  EXPECT_THAT(answers("db.cluster.local", Type::kA),
              ElementsAre("db.cluster.local. 60 A 10.0.0.1", "db.cluster.local. 60 A 10.0.0.2"));
  EXPECT_THAT(answers("DB.Cluster.LOCAL", Type::kAaaa),
              ElementsAre("DB.Cluster.LOCAL. 300 AAAA fd00::3"));
  EXPECT_THAT(answers("cluster.local", Type::kA), SizeIs(3));
}

TEST_F(LookUp, TheFirstIsAnotherEachTime) {
  serve({{"/skydns/local/cluster/db/x1", R"({"host":"10.0.0.1"})"},
         {"/skydns/local/cluster/db/x2", R"({"host":"10.0.0.2"})"}});
  EXPECT_EQ(ask("db.cluster.local", Type::kA, 8).answers[0], "db.cluster.local. 300 A 10.0.0.1");
  EXPECT_EQ(ask("db.cluster.local", Type::kA, 9).answers[0], "db.cluster.local. 300 A 10.0.0.2");
}

TEST_F(LookUp, ServicesAreWeightedWithinTheirPriority) {
  serve(
      {{"/skydns/local/cluster/db/a", R"({"host":"10.0.0.1","port":1,"weight":120})"},
       {"/skydns/local/cluster/db/b", R"({"host":"fd00::2","port":2})"},
       {"/skydns/local/cluster/db/c", R"({"host":"c.example.com","port":3,"weight":130})"},
       {"/skydns/local/cluster/db/d", R"({"host":"x.other.cluster.local","port":4,"priority":20})"},
       {"/skydns/local/cluster/db/e", R"({"text":"no host, no service"})"},
       {"/skydns/local/cluster/other/x/1", R"({"host":"10.0.0.4"})"},
       {"/skydns/local/cluster/other/x/2", R"({"host":"fd00::4"})"}});
  const Told told = ask("db.cluster.local", Type::kSrv);
  EXPECT_THAT(told.answers,
              ElementsAre("db.cluster.local. 300 SRV 10 34 1 a.db.cluster.local.",
                          "db.cluster.local. 300 SRV 10 28 2 b.db.cluster.local.",
                          "db.cluster.local. 300 SRV 10 37 3 c.example.com.",
                          "db.cluster.local. 300 SRV 20 100 4 x.other.cluster.local."));
  EXPECT_THAT(told.additional, ElementsAre("a.db.cluster.local. 300 A 10.0.0.1",
                                           "b.db.cluster.local. 300 AAAA fd00::2",
                                           "x.other.cluster.local. 300 A 10.0.0.4",
                                           "x.other.cluster.local. 300 AAAA fd00::4"));
}

TEST_F(LookUp, TheTargetOfAnAddressMayBeShorterThanItsKey) {
  serve({{"/skydns/local/cluster/db/a", R"({"host":"10.0.0.1","port":1,"targetstrip":1})"}});
  const Told told = ask("a.db.cluster.local", Type::kSrv);
  EXPECT_THAT(told.answers, ElementsAre("a.db.cluster.local. 300 SRV 10 100 1 db.cluster.local."));
  EXPECT_THAT(told.additional, ElementsAre("db.cluster.local. 300 A 10.0.0.1"));
}

TEST_F(LookUp, OneRecordSetAnswersAny) {
  serve({{"/skydns/local/cluster/db/x1", R"({"host":"10.0.0.1"})"},
         {"/skydns/local/cluster/note", R"({"text":"hello"})"}});
  EXPECT_THAT(ask("db.cluster.local", Type::kAny).answers,
              ::testing::ElementsAre("db.cluster.local. 300 A 10.0.0.1"));
  EXPECT_THAT(ask("note.cluster.local", Type::kAny).answers,
              ::testing::ElementsAre(::testing::HasSubstr("TXT")));
}

TEST_F(LookUp, WhatIsNotThereIsToldApartFromWhatHasNoSuchRecord) {
  serve({{"/skydns/local/cluster/db/x1", R"({"host":"10.0.0.1"})"},
         {"/skydns/local/cluster/broken", "no JSON"}});
  const struct {
    const char* name;
    Type type;
    int rcode;
  } cases[] = {
      {"nothing.cluster.local", Type::kA, kNxDomain},
      {"y.x1.db.cluster.local", Type::kA, kNxDomain},
      {"d.cluster.local", Type::kSrv, kNxDomain},
      {"a/b.cluster.local", Type::kA, kNxDomain},
      {"db.cluster.local", Type::kAaaa, kOk},
      {"db.cluster.local", Type::kTxt, kOk},
      {"db.cluster.local", Type::kNs, kOk},
      {"broken.cluster.local", Type::kAny, kOk},
      {"nothing.cluster.local", Type::kAny, kNxDomain},
      {"broken.cluster.local", Type::kA, kOk},
      {"cluster.local", Type::kAaaa, kOk},
  };
  for (const auto& each : cases) {
    SCOPED_TRACE(std::string(each.name) + " " + std::string(type_name(each.type)));
    const Told told = ask(each.name, each.type);
    EXPECT_EQ(told.rcode, each.rcode);
    EXPECT_THAT(told.answers, IsEmpty());
    EXPECT_THAT(told.authority, ElementsAre(kSoa));
  }
  // A zone is there without any key.
  serve({});
  EXPECT_EQ(ask("cluster.local", Type::kA).rcode, kOk);
  EXPECT_THAT(answers("cluster.local", Type::kSoa), ElementsAre(kSoa));
}

TEST_F(LookUp, OtherZonesAreRefused) {
  serve({{"/skydns/com/example", R"({"host":"10.0.0.1"})"}});
  for (const char* name : {"example.com", "local", "mycluster.local", "."}) {
    const Told told = ask(name, Type::kA);
    EXPECT_EQ(told.rcode, kRefused) << name;
    EXPECT_THAT(told.authority, IsEmpty());
  }
}

TEST_F(LookUp, AHostNameIsAnAlias) {
  serve({{"/skydns/local/cluster/www/1", R"({"host":"web.cluster.local","ttl":20})"},
         {"/skydns/local/cluster/www/2", R"({"text":"beside it"})"},
         {"/skydns/local/cluster/web/1", R"({"host":"10.0.0.1"})"},
         {"/skydns/local/cluster/web/2", R"({"host":"10.0.0.2"})"},
         {"/skydns/local/cluster/out", R"({"host":"www.example.com."})"},
         {"/skydns/local/cluster/lost", R"({"host":"nothing.cluster.local"})"}});
  EXPECT_THAT(answers("www.cluster.local", Type::kA),
              ElementsAre("www.cluster.local. 20 CNAME web.cluster.local.",
                          "web.cluster.local. 20 A 10.0.0.1", "web.cluster.local. 20 A 10.0.0.2"));
  EXPECT_THAT(answers("www.cluster.local", Type::kCname),
              ElementsAre("www.cluster.local. 20 CNAME web.cluster.local."));
  EXPECT_THAT(answers("www.cluster.local", Type::kTxt),
              ElementsAre("www.cluster.local. 300 TXT \"beside it\""));
  const Told out = ask("out.cluster.local", Type::kAaaa);
  EXPECT_EQ(out.rcode, kOk);
  EXPECT_THAT(out.answers, ElementsAre("out.cluster.local. 300 CNAME www.example.com."));
  EXPECT_THAT(out.authority, IsEmpty());
  // The code is that of where it leads (RFC 6604).
  const Told lost = ask("lost.cluster.local", Type::kA);
  EXPECT_EQ(lost.rcode, kNxDomain);
  EXPECT_THAT(lost.answers, ElementsAre("lost.cluster.local. 5 CNAME nothing.cluster.local."));
  EXPECT_THAT(lost.authority, ElementsAre(kSoa));
}

// A CNAME must be alone: RFC 1034, section 3.6.2.
TEST_F(LookUp, SeveralHostsArePutTogetherUnderTheNameAskedFor) {
  serve({{"/skydns/local/cluster/all/1", R"({"host":"10.0.0.1"})"},
         {"/skydns/local/cluster/all/2", R"({"host":"web.cluster.local","ttl":30})"},
         {"/skydns/local/cluster/all/3", R"({"host":"www.example.com"})"},
         {"/skydns/local/cluster/web/1", R"({"host":"10.0.0.1"})"},
         {"/skydns/local/cluster/web/2", R"({"host":"10.0.0.2"})"},
         {"/skydns/local/cluster/far/1", R"({"host":"a.example.com"})"},
         {"/skydns/local/cluster/far/2", R"({"host":"b.example.com"})"}});
  EXPECT_THAT(answers("all.cluster.local", Type::kA),
              ElementsAre("all.cluster.local. 30 A 10.0.0.1", "all.cluster.local. 30 A 10.0.0.2"));
  EXPECT_THAT(answers("all.cluster.local", Type::kCname), IsEmpty());
  EXPECT_THAT(answers("far.cluster.local", Type::kA),
              ElementsAre("far.cluster.local. 300 CNAME a.example.com."));
}

TEST_F(LookUp, NamesThatLeadInCirclesEnd) {
  serve({{"/skydns/local/cluster/self/1", R"({"host":"self.cluster.local"})"},
         {"/skydns/local/cluster/a", R"({"host":"b.cluster.local"})"},
         {"/skydns/local/cluster/b", R"({"host":"a.cluster.local"})"},
         {"/skydns/local/cluster/many/1", R"({"host":"many.cluster.local"})"},
         {"/skydns/local/cluster/many/2", R"({"host":"a.cluster.local"})"},
         {"/skydns/local/cluster/many/3", R"({"host":"10.0.0.1"})"}});
  EXPECT_THAT(answers("self.cluster.local", Type::kA), IsEmpty());
  EXPECT_THAT(answers("a.cluster.local", Type::kA), SizeIs(2));
  EXPECT_THAT(answers("many.cluster.local", Type::kA),
              ElementsAre("many.cluster.local. 300 A 10.0.0.1"));
}

TEST_F(LookUp, AnyLabelIsAStar) {
  serve({{"/skydns/local/cluster/east/db/1", R"({"host":"10.0.0.1"})"},
         {"/skydns/local/cluster/west/db/1", R"({"host":"10.0.0.2"})"},
         {"/skydns/local/cluster/west/web/1", R"({"host":"10.0.0.3"})"}});
  EXPECT_THAT(answers("db.*.cluster.local", Type::kA), SizeIs(2));
  EXPECT_THAT(answers("db.any.cluster.local", Type::kA), SizeIs(2));
  EXPECT_THAT(answers("*.west.cluster.local", Type::kA), SizeIs(2));
  EXPECT_EQ(ask("mail.*.cluster.local", Type::kA).rcode, kNxDomain);
}

TEST_F(LookUp, AGroupIsAnsweredTogether) {
  serve({{"/skydns/local/cluster/one/a", R"({"host":"10.0.0.1","group":"g1"})"},
         {"/skydns/local/cluster/one/sub/b", R"({"host":"10.0.0.2","group":"g2"})"},
         {"/skydns/local/cluster/one/sub/c", R"({"host":"10.0.0.3"})"},
         {"/skydns/local/cluster/two/a", R"({"host":"10.0.0.1","group":"g1"})"},
         {"/skydns/local/cluster/two/b", R"({"host":"10.0.0.2","group":"g2"})"}});
  EXPECT_THAT(
      answers("one.cluster.local", Type::kA),
      ElementsAre("one.cluster.local. 300 A 10.0.0.1", "one.cluster.local. 300 A 10.0.0.3"));
  EXPECT_THAT(answers("two.cluster.local", Type::kA), SizeIs(2));
}

TEST_F(LookUp, OnlyALongTtlDependsOnLeases) {
  serve({{"/skydns/local/cluster/db/x1", R"({"host":"10.0.0.1","ttl":60})", 7},
         {"/skydns/local/cluster/db/x2", R"({"host":"10.0.0.2"})", 8},
         {"/skydns/local/cluster/db/x3", R"({"host":"10.0.0.3"})", 8},
         {"/skydns/local/cluster/web/x1", R"({"host":"10.0.0.4","ttl":5})", 9}});
  EXPECT_THAT(answers("x1.db.cluster.local", Type::kA),
              ElementsAre("x1.db.cluster.local. 60 A 10.0.0.1"));
  EXPECT_THAT(last_.leases, ElementsAre(7));
  ask("db.cluster.local", Type::kA);
  EXPECT_THAT(last_.leases, ElementsAre(7, 8));
  EXPECT_THAT(answers("web.cluster.local", Type::kA),
              ElementsAre("web.cluster.local. 5 A 10.0.0.4"));
  EXPECT_THAT(last_.leases, IsEmpty());
}

TEST_F(LookUp, ManyLeasesShortenTheTtl) {
  std::vector<Written> pairs;
  for (int64_t lease = 1; lease <= 5; ++lease) {
    pairs.push_back(
        {"/skydns/local/cluster/db/" + std::to_string(lease), R"({"host":"10.0.0.1"})", lease});
  }
  serve(pairs);
  EXPECT_THAT(answers("db.cluster.local", Type::kA), ElementsAre("db.cluster.local. 5 A 10.0.0.1"));
  EXPECT_THAT(last_.leases, IsEmpty());
}

TEST_F(LookUp, RandomChoicesAreNotReusable) {
  std::vector<Written> pairs;
  for (int i = 0; i <= 1000; ++i) {
    pairs.push_back({"/skydns/local/cluster/db/" + std::to_string(i), R"({"host":"10.0.0.1"})"});
  }
  serve(pairs);
  const auto reusable = [this](std::string_view name, Type type) {
    ask(name, type);
    return last_.reusable;
  };
  EXPECT_TRUE(reusable("1.db.cluster.local", Type::kA));
  EXPECT_TRUE(reusable("db.cluster.local", Type::kAaaa));
  EXPECT_FALSE(reusable("db.cluster.local", Type::kA));
  EXPECT_FALSE(reusable("_near.1.db.cluster.local", Type::kA));
  EXPECT_FALSE(reusable("1.0.0.10.in-addr.arpa", Type::kPtr));
}

TEST_F(LookUp, ServersMailAndAddressesBackwards) {
  serve({{"/skydns/local/cluster/dns/ns/a", R"({"host":"10.0.0.53"})"},
         {"/skydns/local/cluster/mx/a", R"({"host":"10.0.0.25","mail":true,"priority":5})"},
         {"/skydns/local/cluster/mx/b", R"({"host":"10.0.0.26"})"},
         {"/skydns/arpa/in-addr/10/0/0/1", R"({"host":"x1.db.cluster.local."})"}});
  const Told servers = ask("cluster.local", Type::kNs);
  EXPECT_THAT(servers.answers, ElementsAre("cluster.local. 300 NS a.ns.dns.cluster.local."));
  EXPECT_THAT(servers.additional, ElementsAre("a.ns.dns.cluster.local. 300 A 10.0.0.53"));
  EXPECT_THAT(answers("mx.cluster.local", Type::kMx),
              ElementsAre("mx.cluster.local. 300 MX 5 a.mx.cluster.local."));
  EXPECT_THAT(answers("1.0.0.10.in-addr.arpa", Type::kPtr),
              ElementsAre("1.0.0.10.in-addr.arpa. 300 PTR x1.db.cluster.local."));
}

TEST_F(LookUp, AZoneMayHaveAKeyOfItsOwn) {
  serve({{"/skydns/local/cluster/", R"({"host":"10.0.0.1","port":1})"}});
  EXPECT_THAT(answers("cluster.local", Type::kSrv),
              ElementsAre("cluster.local. 300 SRV 10 100 1 cluster.local."));
}

TEST_F(LookUp, LongTextsComeInPieces) {
  serve({{"/skydns/local/cluster/t", R"({"text":")" + std::string(300, 'x') + R"("})"}});
  EXPECT_THAT(answers("t.cluster.local", Type::kTxt),
              ElementsAre("t.cluster.local. 300 TXT \"" + std::string(255, 'x') + "\" \"" +
                          std::string(45, 'x') + "\""));
}

TEST_F(LookUp, WhatOneQuestionCostsIsBounded) {
  std::vector<Written> pairs;
  for (int i = 0; i < 3000; ++i) {
    pairs.push_back(
        {"/skydns/local/cluster/db/x" + std::to_string(i),
         R"({"host":"10.0.)" + std::to_string(i / 250) + "." + std::to_string(i % 250) + R"("})"});
  }
  serve(pairs);
  EXPECT_THAT(answers("db.cluster.local", Type::kA), SizeIs(1000));
  EXPECT_THAT(answers("x2999.db.cluster.local", Type::kA), SizeIs(1));
  EXPECT_THAT(answers("x2999.*.cluster.local", Type::kA), SizeIs(1));
}

std::vector<Written> many_instances(int count, const std::string& service = "db") {
  std::vector<Written> pairs;
  pairs.reserve(count);
  for (int i = 0; i < count; ++i) {
    pairs.push_back({"/skydns/local/cluster/" + service + "/x" + std::to_string(i),
                     R"({"tags":["all"],"host":"10.0.)" + std::to_string(i / 250) + "." +
                         std::to_string(i % 250) + R"("})"});
  }
  return pairs;
}

TEST_F(LookUp, FindsRareRecordsOfALargeService) {
  using ::testing::EndsWith;
  std::vector<Written> pairs = many_instances(12'000);
  pairs.push_back({"/skydns/local/cluster/db/y", R"({"host":"10.9.9.9","tags":["all","rare"]})"});
  pairs.push_back(
      {"/skydns/local/cluster/db/z", R"({"host":"fd00::1","priority":1,"text":"t","mail":true})"});
  serve(pairs);
  EXPECT_THAT(answers("9.9.9.10.in-addr.arpa", Type::kPtr),
              ElementsAre(EndsWith("y.db.cluster.local.")));
  for (const std::string name :
       {"rare._tag.db", "all._tag._rare._tag._db._tcp", "y.*", "rare._tag.*"}) {
    EXPECT_THAT(answers(name + ".cluster.local", Type::kA), ElementsAre(EndsWith("10.9.9.9")))
        << name;
  }
  for (const Type type : {Type::kAaaa, Type::kTxt, Type::kMx}) {
    EXPECT_THAT(answers("db.cluster.local", type), SizeIs(1));
  }
  EXPECT_THAT(ask("db.cluster.local", Type::kSrv, 77).answers.at(0),
              EndsWith("z.db.cluster.local."));
  vicinity_.interfaces = {{"\x0a\x09\x09\x01", std::string("\xff\xff\xff\0", 4)}};
  EXPECT_THAT(answers("_near.db.cluster.local", Type::kA).at(0), EndsWith("10.9.9.9"));

  serve({{"/skydns/local/cluster/db/y", R"({"host":"10.9.9.8"})"}});
  EXPECT_EQ(ask("9.9.9.10.in-addr.arpa", Type::kPtr).rcode, kNxDomain);
  EXPECT_THAT(answers("8.9.9.10.in-addr.arpa", Type::kPtr), SizeIs(1));
  EXPECT_THAT(answers("rare._tag.db.cluster.local", Type::kA), IsEmpty());
  EXPECT_TRUE(index_.tags().empty());
}

TEST_F(LookUp, SubsetsCoverALargeService) {
  serve(many_instances(2500));
  for (const char* name : {"db.cluster.local", "all._tag.db.cluster.local", "*.cluster.local"}) {
    std::set<std::string> seen;
    for (const uint16_t seed : {400, 1300, 2200}) {
      const std::vector<std::string> subset = ask(name, Type::kA, seed).answers;
      EXPECT_THAT(subset, SizeIs(1000));
      seen.insert(subset.begin(), subset.end());
    }
    EXPECT_THAT(seen, SizeIs(2500));
  }
}

TEST_F(LookUp, ARegisteredInstanceBelongsOnlyToItsOwnService) {
  const auto registered = [](const std::string& host, const std::string& more = "") {
    return R"({"host":")" + host + R"(","priority":10,"weight":100,"ttl":5)" + more + '}';
  };
  serve({{"/skydns/local/cluster/db/a", registered("10.0.0.1"), 7},
         {"/skydns/local/cluster/db/staging/b", registered("10.0.0.2"), 7},
         {"/skydns/local/cluster/db/staging/kept", registered("10.0.0.3", R"(,"keep":60)")},
         {"/skydns/local/cluster/db/east/leased", R"({"host":"10.0.0.4"})", 8},
         {"/skydns/local/cluster/db/east/written", registered("10.0.0.5")},
         {"/skydns/local/cluster/web/staging/c", registered("10.0.0.6"), 7}});
  using ::testing::EndsWith;
  EXPECT_THAT(answers("db.cluster.local", Type::kA),
              UnorderedElementsAre(EndsWith(".1"), EndsWith(".4"), EndsWith(".5")));
  EXPECT_THAT(answers("staging.db.cluster.local", Type::kA), SizeIs(2));
  EXPECT_THAT(answers("b.staging.db.cluster.local", Type::kA), SizeIs(1));
  EXPECT_THAT(answers("staging.*.cluster.local", Type::kA), SizeIs(3));
  EXPECT_THAT(answers("web.cluster.local", Type::kA), IsEmpty());
}

TEST_F(LookUp, ALargeNestedServiceHidesNothing) {
  std::vector<Written> pairs = many_instances(1500, "db/admin");
  for (Written& pair : pairs) pair.value.insert(1, R"("group":"other",)");
  pairs.push_back({"/skydns/local/cluster/db/z", R"({"host":"10.9.9.9","group":"g"})"});
  serve(pairs);
  EXPECT_THAT(answers("db.cluster.local", Type::kA), SizeIs(1));
  EXPECT_THAT(answers("_db._tcp.cluster.local", Type::kSrv), SizeIs(1));
}

TEST_F(LookUp, FollowsTheHostNamesOfALargeService) {
  std::vector<Written> pairs = many_instances(1500);
  for (int i = 0; i < 1500; ++i) {
    pairs.push_back({"/skydns/local/cluster/web/" + std::to_string(i),
                     R"({"host":"x)" + std::to_string(i) + R"(.db.cluster.local"})"});
  }
  serve(pairs);
  EXPECT_THAT(answers("web.cluster.local", Type::kA), SizeIs(1000));
}

TEST_F(LookUp, AnUnfinishedSearchIsNotANegativeAnswer) {
  std::vector<Written> pairs = {{"/skydns/local/cluster/5000", R"({"host":"10.0.0.1"})"}};
  for (int i = 0; i < 5000; ++i) {
    pairs.push_back({"/skydns/local/cluster/" + std::to_string(i),
                     R"({"host":")" + std::to_string(i + 1) + R"(.cluster.local"})"});
  }
  serve(pairs);
  EXPECT_EQ(ask("0.cluster.local", Type::kA).rcode, kServFail);
}

TEST_F(LookUp, Rfc2782NamesHaveDeclaredWeightsAndNoNestedServices) {
  serve({{"/skydns/local/cluster/db/a", R"({"host":"10.0.0.1","port":1,"weight":900})"},
         {"/skydns/local/cluster/db/admin/b", R"({"host":"10.0.0.2","port":2})"}});
  EXPECT_THAT(answers("_db._tcp.cluster.local", Type::kSrv),
              ElementsAre("_db._tcp.cluster.local. 300 SRV 10 900 1 a.db.cluster.local."));
  EXPECT_THAT(answers("_admin._UDP.db.cluster.local", Type::kSrv), SizeIs(1));
  EXPECT_THAT(answers("_tcp.cluster.local", Type::kSrv), IsEmpty());
  EXPECT_EQ(ask("_web._tcp.cluster.local", Type::kSrv).rcode, kNxDomain);
  EXPECT_EQ(ask("_._tcp.cluster.local", Type::kSrv).rcode, kNxDomain);
}

TEST_F(LookUp, FiltersByTag) {
  serve({{"/skydns/local/cluster/db/a", R"({"host":"10.0.0.1","weight":7,"tags":["EU","v1.2"]})"},
         {"/skydns/local/cluster/db/b", R"({"host":"10.0.0.2","tags":["eu"]})"},
         {"/skydns/local/cluster/db/c", R"({"host":"10.0.0.3"})"},
         {"/skydns/local/cluster/db/admin/d", R"({"host":"10.0.0.4","tags":["eu"]})"}});
  EXPECT_THAT(answers("eU._TAG.db.cluster.local", Type::kA), SizeIs(2));
  EXPECT_THAT(answers("_near.eu._tag.v1.2._tag.db.cluster.local", Type::kA), SizeIs(1));
  EXPECT_THAT(answers("_v1.2._tag._db._tcp.cluster.local", Type::kSrv),
              ElementsAre(::testing::EndsWith("SRV 10 7 0 a.db.cluster.local.")));
  EXPECT_THAT(answers("_tag.db.cluster.local", Type::kA), IsEmpty());
  EXPECT_THAT(answers("us._tag.db.cluster.local", Type::kA), IsEmpty());
  EXPECT_EQ(ask("eu._tag.web.cluster.local", Type::kA).rcode, kNxDomain);
  EXPECT_EQ(ask("eu.db.cluster.local", Type::kA).rcode, kNxDomain);
}

}  // namespace
}  // namespace gatehouse::dns
