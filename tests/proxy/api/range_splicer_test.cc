#include "proxy/api/range_splicer.h"

#include <gtest/gtest.h>

#include "proto/rpc.pb.h"

namespace gatehouse::proxy::api {
namespace {

constexpr etcd::ResponseHeader kFirstHeader{.cluster_id = 1, .member_id = 1, .revision = 7};
constexpr etcd::ResponseHeader kLongerHeader{.cluster_id = 1, .member_id = 999, .revision = 999};

std::string with_header(const etcd::ResponseHeader& header, std::string_view body) {
  std::string response;
  etcd::append_header(response, header);
  return response.append(body);
}

TEST(RangeSplicer, ContinuesAtAnyOffsetWhereverPartsEnd) {
  const std::string body = "0123456789";
  for (size_t sent = 0; sent < body.size(); ++sent) {
    for (size_t split = 0; split < body.size(); ++split) {
      RangeSplicer splicer;
      std::string received = with_header(kFirstHeader, body.substr(0, sent));
      splicer.on_sent(received, body.size() - sent);
      const auto feed = [&](std::string_view part, size_t remaining) {
        ASSERT_TRUE(splicer.skip_sent(part, remaining));
        if (!part.empty()) splicer.on_sent(part, remaining);
        received += part;
      };
      for (int attempt = 0; attempt < 2; ++attempt) {  // the first one breaks too
        ASSERT_TRUE(splicer.restart(""));
        feed(with_header(kLongerHeader, body.substr(0, split)), body.size() - split);
      }
      feed(body.substr(split), 0);
      EXPECT_EQ(received, with_header(kFirstHeader, body));
    }
  }
}

TEST(RangeSplicer, RejectsOtherContentSizeOrCluster) {
  for (const std::string& other :
       {with_header(kFirstHeader, "aXcd"), with_header(kFirstHeader, "abc"),
        with_header(kFirstHeader, "abcde"), with_header({.cluster_id = 2}, "abcd"),
        std::string()}) {
    RangeSplicer splicer;
    splicer.on_sent(with_header(kFirstHeader, "ab"), 2);
    ASSERT_TRUE(splicer.restart(""));
    std::string_view part = other;
    EXPECT_FALSE(splicer.skip_sent(part, 0));
  }
}

TEST(RangeSplicer, RepeatsLinearizablyAtTheRevisionThatWasRead) {
  RangeSplicer splicer;
  splicer.on_sent(with_header(kFirstHeader, "ab"), 2);
  for (const int64_t revision : {-1, 0, 3}) {
    etcdserverpb::RangeRequest request;
    request.set_revision(revision);
    request.set_serializable(true);
    ASSERT_TRUE(request.ParseFromString(*splicer.restart(request.SerializeAsString())));
    EXPECT_EQ(request.revision(), revision > 0 ? revision : kFirstHeader.revision);
    EXPECT_FALSE(request.serializable());
  }
}

TEST(RangeSplicer, NeedsAHeader) {
  RangeSplicer splicer;
  splicer.on_sent("ab", 2);
  EXPECT_FALSE(splicer.restart(""));
}

}  // namespace
}  // namespace gatehouse::proxy::api
