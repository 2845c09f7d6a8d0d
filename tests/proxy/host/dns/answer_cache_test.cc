#include "proxy/host/dns/answer_cache.h"

#include <gtest/gtest.h>

#include <string>

namespace gatehouse::dns {
namespace {

Question question_for(const std::string& label, Type type = Type::kA) {
  Question question{.type = type};
  question.name.prepend(label);
  return question;
}

TEST(AnswerCache, ReturnsOnlyReusableAnswersToTheSameQuestion) {
  AnswerCache cache;
  cache.insert(question_for("a"), {.response = {.ttl_s = 7}, .reusable = true});
  EXPECT_EQ(cache.insert(question_for("b"), {.response = {.ttl_s = 8}}).response.ttl_s, 8U);
  ASSERT_NE(cache.find(question_for("a")), nullptr);
  EXPECT_EQ(cache.find(question_for("a"))->response.ttl_s, 7U);
  EXPECT_EQ(cache.find(question_for("b")), nullptr);
  EXPECT_EQ(cache.find(question_for("a", Type::kSrv)), nullptr);
  Question chaos = question_for("a");
  chaos.record_class = 3;
  EXPECT_EQ(cache.find(chaos), nullptr);
  cache.clear();
  EXPECT_EQ(cache.find(question_for("a")), nullptr);
}

TEST(AnswerCache, IsBounded) {
  AnswerCache cache;
  Answer large{.reusable = true};
  large.response.answers.push_back({.data = std::string(AnswerCache::kMaxBytes / 3, 'x')});
  for (const char* const label : {"a", "b", "c"}) cache.insert(question_for(label), large);
  EXPECT_EQ(cache.find(question_for("a")), nullptr);
  EXPECT_NE(cache.find(question_for("c")), nullptr);
}

}  // namespace
}  // namespace gatehouse::dns
