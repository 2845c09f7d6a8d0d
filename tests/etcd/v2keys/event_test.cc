#include "etcd/v2keys/event.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <deque>

namespace gatehouse::v2keys {
namespace {

using ::testing::ElementsAre;

// One revision, the 9th.
class Revision {
 public:
  Revision& put(const std::string& key, const std::string& value = "") {
    mvccpb::Event& change = add(key);
    change.mutable_kv()->set_create_revision(9);
    change.mutable_kv()->set_value(value);
    return *this;
  }
  Revision& remove(const std::string& key, int64_t lease = 0) {
    mvccpb::Event& change = add(key);
    change.set_type(mvccpb::Event::DELETE);
    change.mutable_prev_kv()->set_key(key);
    change.mutable_prev_kv()->set_create_revision(3);
    change.mutable_prev_kv()->set_mod_revision(4);
    change.mutable_prev_kv()->set_lease(lease);
    return *this;
  }

  std::vector<Event> events() const {
    std::vector<const mvccpb::Event*> all;
    for (const mvccpb::Event& change : changes_) all.push_back(&change);
    return events_of(Layout("/v2"), all);
  }
  // "set /a 9.9"
  std::vector<std::string> texts() const {
    std::vector<std::string> texts;
    for (const Event& event : events()) {
      texts.push_back(event.action + " " + event.node.path + (event.node.directory ? "/ " : " ") +
                      std::to_string(event.node.modified) + "." +
                      std::to_string(event.node.created));
    }
    return texts;
  }

 private:
  mvccpb::Event& add(const std::string& key) {
    mvccpb::Event& change = changes_.emplace_back();
    change.mutable_kv()->set_key(key);
    change.mutable_kv()->set_mod_revision(9);
    return change;
  }

  std::deque<mvccpb::Event> changes_;
};

TEST(Events, AreWhatTheRecordSaysAndNotTheDirectoriesMadeForIt) {
  const Revision write = Revision().put("/v2/a/").put("/v2/a/b", "x").put("/v2.act", "create /a/b");
  EXPECT_THAT(write.texts(), ElementsAre("create /a/b 9.9"));
}

TEST(Events, AreNoneForARefresh) {
  EXPECT_THAT(Revision().put("/v2/a").put("/v2.act", "refresh /a").texts(), ElementsAre());
}

TEST(Events, OfADirectoryNameAllThatWentWithIt) {
  const Revision write =
      Revision().remove("/v2/a/").remove("/v2/a/b/c").remove("/v2/a/d").put("/v2.act", "delete /a");
  EXPECT_THAT(write.texts(), ElementsAre("delete /a/ 9.3"));
  EXPECT_THAT(write.events()[0].gone_below, ElementsAre("/a/b/c", "/a/d"));
}

TEST(Events, OfClientsOfV3AreOneForEachKey) {
  const Revision write = Revision().put("/v2/a").remove("/v2/b").remove("/v2/c", 77).put("/v2//x");
  EXPECT_THAT(write.texts(), ElementsAre("set /a 9.9", "delete /b 9.3", "expire /c 9.3"));
}

TEST(Events, GoOnWhereARecordMakesNoSense) {
  EXPECT_THAT(Revision().put("/v2/a").put("/v2.act", "?").texts(), ElementsAre("set /a 9.9"));
  EXPECT_THAT(Revision().put("/v2/a").put("/v2.act", "set /b").texts(), ElementsAre());
}

TEST(Hidden, IsWhatHasAnUnderscoreBelowTheWatchedPath) {
  EXPECT_TRUE(is_hidden_below("/", "/_a/b"));
  EXPECT_TRUE(is_hidden_below("/a", "/a/b/_c"));
  EXPECT_FALSE(is_hidden_below("/_a", "/_a/b"));
  EXPECT_FALSE(is_hidden_below("/", "/a_/b"));
}

}  // namespace
}  // namespace gatehouse::v2keys
