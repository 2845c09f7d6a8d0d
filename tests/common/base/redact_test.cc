#include "common/base/redact.h"

#include <gtest/gtest.h>

#include <initializer_list>
#include <string_view>
#include <utility>

namespace gatehouse {
namespace {

TEST(WithoutFlagValue, HidesWhatMayBeAPassword) {
  const std::initializer_list<std::pair<std::string_view, std::string_view>> cases = {
      {"--pasword=secret", "--pasword"},
      {"---password=secret", "---password"},
      {"--password:secret", "--password:***"},
      {"--password:se=cret", "--password:***"},
      {"--password secret", "--password ***"},
      {"-uroot:secret", "-uroot:***"},
      {"-pSecret", "-p***"},
      {"-phunter2=", "-p***"},
      {"password=secret", "password=***"},
      {"—password=secret", "—password=***"},
  };
  for (const auto& [word, shown] : cases) EXPECT_EQ(without_flag_value(word), shown);
}

TEST(WithoutFlagValue, KeepsNamesAndAddresses) {
  for (const std::string_view word :
       {"", "-", "--", "--=x", "-p", "-pre-vot", "--pre-vote2", "--Name", "http://b:2379"}) {
    EXPECT_EQ(without_flag_value(word), word);
  }
}

}  // namespace
}  // namespace gatehouse
