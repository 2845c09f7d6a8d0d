// Reads that a mirror can answer only in part: with a bound on their age, of another revision, or
// as a stream.
#include <gtest/gtest.h>

#include <string>
#include <string_view>

#include "tests/proxy/api/distant_member.h"

namespace gatehouse::proxy::api::testing {
namespace {

constexpr std::string_view kRangeStreamPath = "/etcdserverpb.KV/RangeStream";

struct MirroredRead : DistantMember {
  static etcdserverpb::RangeRequest list() {
    etcdserverpb::RangeRequest request;
    request.set_key("/m/");
    request.set_range_end("/m0");
    request.set_serializable(true);
    return request;
  }
  Recorder& ask(const etcdserverpb::RangeRequest& request, const rpc::Metadata& metadata = {},
                std::string_view path = client::kRange.path) {
    Recorder& recorder = unary(*proxied, path, request.SerializeAsString(), {.metadata = metadata});
    for (int ms = 0; ms < 5000 && !recorder.finished(); ++ms) rig.sim.advance(1);
    return recorder;
  }
  static std::string first_value(const Recorder& recorder) {
    etcdserverpb::RangeResponse response;
    if (recorder.messages.empty() || !response.ParseFromString(recorder.messages[0])) return "none";
    return response.kvs().empty() ? "absent" : response.kvs(0).value();
  }
  static std::string source(const Recorder& recorder) {
    const rpc::Metadata metadata = recorder.initial.value_or(rpc::Metadata());
    return std::string(rpc::find(metadata, "x-gatehouse-source").value_or(""));
  }
  static etcdserverpb::RangeResponse joined(const Recorder& recorder) {
    etcdserverpb::RangeStreamResponse whole;
    for (const std::string& piece : recorder.messages) EXPECT_TRUE(whole.MergeFromString(piece));
    return whole.range_response();
  }
};

TEST_F(MirroredRead, IsNoOlderThanItsBoundAndNamesItsSource) {
  member.put("/m/k", "old");
  rig.sim.advance(3000);
  member.feed_delay_ms = 60'000;
  member.put("/m/k", "new");
  rig.sim.advance(2000);
  const Recorder& lenient = ask(list(), {{"x-gatehouse-max-staleness", "1m"}});
  EXPECT_EQ(first_value(lenient), "old");
  EXPECT_EQ(source(lenient), "mirror");
  EXPECT_EQ(first_value(ask(list(), {{"x-gatehouse-max-staleness", "500ms"}})), "new");

  etcdserverpb::RangeRequest past = list();
  past.set_revision(member.revision);
  const Recorder& forwarded = ask(past, {{"x-gatehouse-max-staleness", "500ms"}});
  EXPECT_EQ(first_value(forwarded), "new");
  EXPECT_EQ(source(forwarded), "member");
}

TEST_F(MirroredRead, WithAMalformedBoundIsRefused) {
  for (const char* bound : {"soon", "-1s"}) {
    EXPECT_EQ(ask(list(), {{"x-gatehouse-max-staleness", bound}}).code(),
              StatusCode::kInvalidArgument);
  }
}

TEST_F(MirroredRead, OfARevisionThatTheMirrorLacksGoesToAMember) {
  // More keys than are proven for each read, so that the mirror itself is consulted.
  for (int i = 0; i < 200; ++i) member.put("/m/z" + std::to_string(i), "v");
  const int64_t first = member.put("/m/k", "first");
  member.put("/m/k", "second");
  rig.sim.advance(3000);
  member.end_watch_streams(Status(StatusCode::kResourceExhausted, "causes a list"));
  rig.sim.advance(5000);
  etcdserverpb::RangeRequest request = list();
  request.set_serializable(false);
  request.set_revision(first);
  int reads = member.reads;
  EXPECT_EQ(first_value(ask(request)), "first");
  EXPECT_EQ(member.reads, ++reads);
  request.set_revision(member.revision + 1);
  ask(request);
  EXPECT_EQ(member.reads, ++reads) << "a member words the refusal";
}

TEST_F(MirroredRead, AsAStreamArrivesWholeInEitherOrder) {
  for (int i = 100; i < 400; ++i) {
    member.put("/m/" + std::to_string(i), std::to_string(999 - i) + std::string(10'000, 'v'));
  }
  rig.sim.advance(5000);
  const int reads = member.reads;
  const Recorder& by_key = ask(list(), {}, kRangeStreamPath);
  EXPECT_EQ(by_key.status(), "OK");
  EXPECT_GT(by_key.messages.size(), 2U);
  ASSERT_EQ(joined(by_key).kvs_size(), 300);
  EXPECT_EQ(joined(by_key).count(), 300);
  EXPECT_EQ(joined(by_key).kvs(0).key(), "/m/100");

  etcdserverpb::RangeRequest request = list();
  request.set_sort_target(etcdserverpb::RangeRequest::VALUE);
  const etcdserverpb::RangeResponse by_value = joined(ask(request, {}, kRangeStreamPath));
  ASSERT_EQ(by_value.kvs_size(), 300);
  EXPECT_EQ(by_value.kvs(0).key(), "/m/399");
  EXPECT_EQ(member.reads, reads);
}

TEST_F(MirroredRead, AsAStreamWithAFilterIsLeftToAMember) {
  etcdserverpb::RangeRequest request = list();
  request.set_min_mod_revision(2);
  EXPECT_EQ(ask(request, {}, kRangeStreamPath).code(), StatusCode::kUnimplemented);
}

TEST_F(MirroredRead, IsNotOlderThanAStreamFromAMember) {
  rpc::add_unary<etcdserverpb::RangeRequest, etcdserverpb::RangeStreamResponse>(
      rig.hosts.at(kMember)->server, "etcdserverpb.KV", "RangeStream",
      [this](auto&, const auto& request, auto& response) {
        member.range(request, *response.mutable_range_response());
        return Status();
      });
  member.put("/m/k", "old");
  rig.sim.advance(3000);
  member.feed_delay_ms = 500;
  member.put("/m/k", "new");
  etcdserverpb::RangeRequest all = list();
  all.set_key("/");
  ASSERT_EQ(joined(ask(all, {}, kRangeStreamPath)).kvs(0).value(), "new");
  EXPECT_EQ(first_value(ask(list())), "new");
}

TEST_F(MirroredRead, IsNotOlderThanAWriteWhenTheMemberLagsToo) {
  member.put("/m/k", "old");
  rig.sim.advance(3000);
  member.feed_delay_ms = 60'000;
  etcdserverpb::PutRequest write;
  write.set_key("/m/k");
  write.set_value("new");
  round_trips(unary(*proxied, "/etcdserverpb.KV/Put", write.SerializeAsString()), 1);
  member.serializable_revision = member.revision - 1;
  EXPECT_EQ(first_value(ask(list())), "new");
}

}  // namespace
}  // namespace gatehouse::proxy::api::testing
