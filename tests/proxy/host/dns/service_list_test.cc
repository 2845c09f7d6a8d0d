#include "proxy/host/dns/service_list.h"

#include <gtest/gtest.h>

namespace gatehouse::dns {
namespace {

TEST(ServiceList, HasItemsAsPrometheusTakesThem) {
  EXPECT_EQ(target_item("/local/cluster/web/web1",
                        R"({"host":"10.0.0.1","port":80,"tags":["eu",5,"metrics"]})"),
            R"({"targets":["10.0.0.1:80"],"labels":{"service":"web.cluster.local",)"
            R"("name":"web1.web.cluster.local","__meta_gatehouse_tags":",eu,metrics,"}})");
  EXPECT_EQ(target_item("/local/x1", R"({"host":"fd00::1","port":80,"tags":"of somebody else"})"),
            R"({"targets":["[fd00::1]:80"],"labels":{"service":"local","name":"x1.local"}})");
  EXPECT_EQ(target_item("/local/x1", R"({"host":"a.example.com","port":80})"),
            R"({"targets":["a.example.com:80"],"labels":{"service":"local","name":"x1.local"}})");
}

TEST(ServiceList, LeavesOutWhatIsNoTarget) {
  for (const char* value : {"", "text", "{}", R"({"host":"10.0.0.1"})", R"({"port":80})"}) {
    EXPECT_EQ(target_item("/local/x1", value), "") << value;
  }
}

TEST(ServiceList, HasThoseWithATag) {
  const char value[] = R"({"host":"10.0.0.1","port":80,"tags":["eu","metrics"]})";
  EXPECT_NE(target_item("/local/x1", value, {.filter = {.tags = {"metrics"}}}), "");
  EXPECT_EQ(target_item("/local/x1", value, {.filter = {.tags = {"metric"}}}), "");
}

TEST(ServiceList, FiltersByServiceAndOffersMetaLabels) {
  const char value[] = R"({"host":"h","port":80})";
  EXPECT_EQ(target_item("/local/web/a", value, {.filter = {.services = {"we"}}}), "");
  EXPECT_NE(target_item("/local/web/a", value, {.filter = {.services = {"web.local"}}}), "");
  EXPECT_EQ(
      target_item("/local/web/a", value, {.filter = {.services = {"web"}}, .meta_labels = true}),
      R"({"targets":["h:80"],"labels":{"__meta_gatehouse_service":"web.local",)"
      R"("__meta_gatehouse_name":"a.web.local"}})");
}

}  // namespace
}  // namespace gatehouse::dns
