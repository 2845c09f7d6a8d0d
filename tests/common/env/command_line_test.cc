#include "common/env/command_line.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

namespace gatehouse::env {
namespace {

// The line as `ps` shows it afterwards; the program must still have every word.
std::string shown(std::vector<std::string> words) {
  const std::vector<std::string> given = words;
  std::vector<char*> argv;
  argv.reserve(words.size() + 1);
  for (std::string& word : words) argv.push_back(word.data());
  const CommandLine line(static_cast<int>(argv.size()), argv.data());
  EXPECT_EQ(line.words(), given);
  EXPECT_EQ(line.argc(), static_cast<int>(given.size()));
  for (size_t i = 0; i < given.size(); ++i) EXPECT_EQ(line.argv()[i], given[i]);
  EXPECT_EQ(line.argv()[given.size()], nullptr);
  std::string text;
  for (const std::string& word : words) text += (text.empty() ? "" : " ") + word;
  return text;
}

TEST(CommandLine, SecretsAreSeenByTheProgramOnly) {
  EXPECT_EQ(shown({"p", "--user=root:abc", "--password=abc"}), "p --user=root:xxx --password=xxx");
  EXPECT_EQ(shown({"p", "--user", "root:a:b", "--password", "-abc", "x"}),
            "p --user root:xxx --password xxxx x");
  EXPECT_EQ(shown({"p", "-discovery-user=u:abc", "--discovery-password", "abc"}),
            "p -discovery-user=u:xxx --discovery-password xxx");
  EXPECT_EQ(shown({"ctl", "user", "add", "u:abc"}), "ctl user add u:xxx");
  EXPECT_EQ(shown({"p", "--user=root", "--name=a:b", "put", "a:b", "--password"}),
            "p --user=root --name=a:b put a:b --password");
  EXPECT_EQ(shown({"p", "--initial-cluster-token=abc", "-discovery-token", "abc"}),
            "p --initial-cluster-token=xxx -discovery-token xxx");
  EXPECT_EQ(shown({"p", "--auth-jwt-token=abc", "--auth-token=jwt", "--auth-token-ttl=9"}),
            "p --auth-jwt-token=xxx --auth-token=jwt --auth-token-ttl=9");
  EXPECT_EQ(shown({"p"}), "p");
}

}  // namespace
}  // namespace gatehouse::env
