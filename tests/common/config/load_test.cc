// Sources together: who beats whom, what is told, what is refused.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <cstdio>
#include <fstream>

#include "common/config/mistakes.h"
#include "tests/common/config/schema_for_test.h"

namespace gatehouse::config {
namespace {

using testing::Contains;
using testing::ElementsAre;
using testing::IsEmpty;
using testing::Pair;
using testing::StartsWith;

class Load : public ::testing::Test {
 protected:
  Load() {
    std::string pattern = testing::TempDir() + "gatehouse-config-XXXXXX";
    close(mkstemp(pattern.data()));
    path_ = pattern;
    flag_ = "--config-file=" + path_;
  }
  ~Load() override { std::remove(path_.c_str()); }

  void write(const std::string& text) const { std::ofstream(path_) << text; }
  Settings settings(const Words& words, const Words& environment = {}) const {
    Loaded loaded = load(schema_, {words, environment});
    EXPECT_EQ(first_line(loaded), "");
    return std::get<Settings>(std::move(loaded));
  }
  std::string error(const Words& words, const Words& environment = {}) const {
    const Loaded loaded = load(schema_, {words, environment});
    if (const auto* exit = std::get_if<Exit>(&loaded)) {
      EXPECT_EQ(exit->code, 1);
    }
    return first_line(loaded);
  }

  Schema schema_ = schema_for_test();
  std::string path_;
  std::string flag_;
};

TEST_F(Load, GivesDefaultsToWhatNobodySaid) {
  const Settings s = settings({});
  EXPECT_EQ(s.string("name"), "default");
  EXPECT_FALSE(s.boolean("bool"));
  EXPECT_EQ(s.int64("int"), -1);
  EXPECT_EQ(s.uint64("uint"), 0U);
  EXPECT_EQ(s.uint32("uint32"), UINT32_MAX);
  EXPECT_EQ(s.duration("duration"), std::chrono::seconds(90));
  EXPECT_EQ(s.uint64("bytes"), 1'572'864U);
  EXPECT_THAT(s.list("list"), ElementsAre("a", "b"));
  EXPECT_EQ(s.string("enum"), "one");
  EXPECT_FALSE(s.is_set("name"));
  EXPECT_EQ(s.source("name"), Source::kDefault);
  EXPECT_THAT(s.warnings(), IsEmpty());
}

TEST_F(Load, FlagBeatsEnvironmentBeatsFile) {
  write("name: file\nint: 1\nuint: 1\n");
  const Settings s = settings({flag_, "--name=flag"}, {"ETCD_NAME=env", "ETCD_INT=2", "HOME=/"});
  EXPECT_EQ(s.string("name"), "flag");
  EXPECT_EQ(s.source("name"), Source::kFlag);
  EXPECT_EQ(s.int64("int"), 2);
  EXPECT_EQ(s.source("int"), Source::kEnvironment);
  EXPECT_EQ(s.uint64("uint"), 1U);
  EXPECT_EQ(s.source("uint"), Source::kFile);
  EXPECT_EQ(s.source("uint32"), Source::kDefault);
}

TEST_F(Load, AValueEqualToTheDefaultIsStillSet) {
  EXPECT_TRUE(settings({"--name=default"}).is_set("name"));
}

TEST_F(Load, TheEnvironmentNamesTheFileToo) {
  write("name: file\n");
  EXPECT_EQ(settings({}, {"ETCD_CONFIG_FILE=" + path_}).string("name"), "file");
  EXPECT_EQ(error({"--config-file=/no/such"}, {"ETCD_CONFIG_FILE=" + path_}),
            "cannot read configuration file /no/such: No such file or directory");
}

TEST_F(Load, ReadsVariablesByTheirDerivedOrOwnNames) {
  schema_.options[2].environment = "OWN_NAME";
  const Settings s = settings({}, {"ETCD_CERT_FILE=/c", "OWN_NAME=3", "ETCD_LIST=", "NO_EQUALS"});
  EXPECT_EQ(s.string("cert-file"), "/c");
  EXPECT_EQ(s.int64("int"), 3);
  EXPECT_FALSE(s.is_set("list"));  // an empty variable is none
}

TEST_F(Load, WarnsOfVariablesItDoesNotKnow) {
  EXPECT_THAT(
      settings({}, {"ETCD_PORT_2379_TCP=tcp://10.0.0.1:2379", "ETCD_FLAG_ONLY=x"}).warnings(),
      ElementsAre("unrecognized environment variable ETCD_PORT_2379_TCP",
                  "unrecognized environment variable ETCD_FLAG_ONLY"));
}

TEST_F(Load, NamesTheVariableOfABadValue) {
  EXPECT_EQ(error({}, {"ETCD_INT=x"}), "invalid value \"x\" for ETCD_INT: parse error");
  EXPECT_EQ(error({}, {"ETCD_EVEN=5"}), "invalid value \"5\" for ETCD_EVEN: must be even");
}

TEST_F(Load, AFlagAndItsVariableConflictWhereThePolicySaysSo) {
  schema_.env_conflict = Schema::EnvConflict::kError;
  EXPECT_EQ(error({"--name=x"}, {"ETCD_NAME=y"}),
            "conflicting environment variable \"ETCD_NAME\" is shadowed by corresponding "
            "command-line flag (either unset environment variable or disable flag)");
  EXPECT_EQ(settings({"--name=x"}, {"ETCD_INT=3"}).int64("int"), 3);
  // Empty or unreadable, it is there all the same.
  EXPECT_THAT(error({"--name=x"}, {"ETCD_NAME="}), StartsWith("conflicting environment variable"));
  EXPECT_THAT(error({"--int=1"}, {"ETCD_INT=x"}), StartsWith("conflicting environment variable"));
}

TEST_F(Load, AFileExcludesTheRestWhereThePolicySaysSo) {
  schema_.file_mode = Schema::FileMode::kExclusive;
  schema_.env_conflict = Schema::EnvConflict::kError;
  schema_.etcd_file_rules = true;
  write("int: 1\n");
  const Settings s = settings({flag_, "--name=flag"}, {"ETCD_NAME=env", "ETCD_UINT=2"});
  EXPECT_EQ(s.string("name"), "default");
  EXPECT_EQ(s.int64("int"), 1);
  EXPECT_EQ(s.uint64("uint"), 0U);
  EXPECT_EQ(s.string("config-file"), path_);
  EXPECT_THAT(s.warnings(),
              ElementsAre("--name is ignored, because a configuration file is given",
                          "ETCD_NAME is ignored, because a configuration file is given",
                          "ETCD_UINT is ignored, because a configuration file is given"));
}

TEST_F(Load, AnExclusiveFileLeavesTheEnvironmentUnread) {
  schema_.file_mode = Schema::FileMode::kExclusive;
  schema_.etcd_file_rules = true;
  write("int: 1\n");
  const Settings s = settings({"--config-file="}, {"ETCD_CONFIG_FILE=" + path_, "ETCD_UINT=x",
                                                   "ETCD_UNKNOWN=1", "ETCD_NAME="});
  EXPECT_EQ(s.int64("int"), 1);
  EXPECT_THAT(s.warnings(),
              ElementsAre("ETCD_UINT is ignored, because a configuration file is given"));
}

TEST_F(Load, UnknownKeysAreAnErrorUnlessEtcdKnowsThem) {
  write("name: x\nproxy: off\n");
  EXPECT_EQ(error({flag_}), path_ + ":2: proxy: unknown key; correct or remove it");
  schema_.etcd_file_rules = true;
  EXPECT_EQ(error({flag_}), path_ + ":2: proxy: unknown key; correct or remove it");
  schema_.ignored_keys = {{"proxy", ""}};
  EXPECT_THAT(settings({flag_}).warnings(), ElementsAre(path_ + ":2: proxy: unknown key, ignored"));
}

TEST_F(Load, AFlagDoesNotTakeAnotherAsItsValue) {
  EXPECT_THAT(first_line(load(schema_, {{"--name", "--bool"}, {}})),
              StartsWith("--name has no value, so it would take the flag --bool"));
  EXPECT_EQ(settings({"--name=--bool"}).string("name"), "--bool");
  EXPECT_EQ(settings({"--name", "--other"}).string("name"), "--other");
}

TEST_F(Load, ReadsATextAlone) {
  const Result<Settings> settings = load_text(schema_, "it", R"({"int": 3, "bool": true})");
  ASSERT_TRUE(settings.ok());
  EXPECT_EQ(settings->int64("int"), 3);
  EXPECT_TRUE(settings->boolean("bool"));
  EXPECT_EQ(settings->string("name"), "default");
  const auto error = [&](const char* text) {
    return load_text(schema_, "it", text).status().message();
  };
  EXPECT_EQ(error("{\"int\": \"x\"}"), "it:1: int: invalid value \"x\": parse error");
  EXPECT_EQ(error("nope: 1"), "it:1: nope: unknown key");
  EXPECT_THAT(error("{"), StartsWith("it:"));
  EXPECT_THAT(error("gone: x"), StartsWith("it is not supported by this release"));
}

TEST_F(Load, AnItemHasTheProgramsValuesWhereItGivesNone) {
  EXPECT_THAT(settings({}).items(), IsEmpty());
  write(
      "name: of the program\nlist: [file]\neven: 2\n"
      "rooms:\n- name: a\n  list: [own]\n  client-transport-security: {cert-file: /own}\n"
      "- doors: 3\n  old: x\n");
  const Settings s = settings({flag_, "--list=flag", "--cert-file=/c"});
  ASSERT_EQ(s.items().size(), 2U);
  const Settings &first = s.items()[0], &second = s.items()[1];
  EXPECT_EQ(first.string("name"), "a");
  EXPECT_EQ(first.uint32("doors"), 1U);
  EXPECT_THAT(first.list("list"), ElementsAre("own"));
  EXPECT_TRUE(first.is_set("list"));
  EXPECT_EQ(first.string("cert-file"), "/own");
  EXPECT_EQ(first.uint64("even"), 2U);
  // "name" is an item's own: the program's is another matter.
  EXPECT_EQ(second.string("name"), "");
  EXPECT_EQ(second.uint32("doors"), 3U);
  EXPECT_THAT(second.list("list"), ElementsAre("flag"));
  EXPECT_FALSE(second.is_set("list"));
  EXPECT_EQ(second.string("cert-file"), "/c");
  EXPECT_THAT(second.effective(true), ElementsAre(Pair("doors", "3"), Pair("old", "x")));
  EXPECT_THAT(s.warnings(), ElementsAre(path_ + ":9: rooms[1].old is deprecated: use --name"));
  write("rooms:\n- gone: x\n");
  EXPECT_EQ(error({flag_}),
            path_ + ":2: rooms[0].gone is not supported by this release: it is gone");
}

TEST_F(Load, WarnsOfDeprecatedOptionsFromAnySource) {
  EXPECT_THAT(settings({"--old=x"}).warnings(), ElementsAre("--old is deprecated: use --name"));
  EXPECT_THAT(settings({}, {"ETCD_OLD=x"}).warnings(),
              ElementsAre("ETCD_OLD is deprecated: use --name"));
  write("old: x\n");
  EXPECT_THAT(settings({flag_}).warnings(),
              ElementsAre(path_ + ":1: old is deprecated: use --name"));
}

TEST_F(Load, RefusesRejectedOptionsFromAnySourceUnlessTheyChangeNothing) {
  const std::string because = "is not supported by this release: it is gone";
  EXPECT_EQ(error({"--gone=x"}), "--gone " + because);
  EXPECT_EQ(error({}, {"ETCD_GONE=x"}), "ETCD_GONE " + because);
  write("name: y\ngone: x\n");
  EXPECT_EQ(error({flag_}), path_ + ":2: gone " + because);
  EXPECT_EQ(settings({"--gone="}).string("gone"), "");
}

TEST_F(Load, TellsWhatIsInEffect) {
  const Settings s = settings({"--duration=90m", "--list=x,y", "--bool"});
  EXPECT_THAT(s.effective(true),
              ElementsAre(Pair("bool", "true"), Pair("duration", "1h30m0s"), Pair("list", "x,y")));
  EXPECT_EQ(s.effective().size(), schema_.options.size());
  EXPECT_THAT(s.effective(), Contains(Pair("bytes", "1.5MiB")));
}

TEST_F(Load, KeepsSecretsToItself) {
  EXPECT_THAT(settings({}).effective(), Contains(Pair("secret", "")));
  const Settings s = settings({}, {"ETCD_SECRET=hunter2"});
  EXPECT_EQ(s.string("secret"), "hunter2");
  EXPECT_THAT(s.effective(true), ElementsAre(Pair("secret", "***")));
}

TEST_F(Load, UsageErrorsPointAtTheHelp) {
  const Exit exit = usage_error(schema_, "--cert needs --key");
  EXPECT_EQ(exit.code, 1);
  EXPECT_TRUE(exit.to_stderr);
  EXPECT_EQ(exit.text, "--cert needs --key\nRun 'prog --help' for usage.\n");
}

using LoadDeathTest = Load;

TEST_F(LoadDeathTest, ABrokenTableOrAWrongQuestionIsABugOfOurs) {
  GTEST_FLAG_SET(death_test_style, "threadsafe");
  const Settings s = settings({});
  EXPECT_DEATH(static_cast<void>(s.string("no-such")), "no-such");
  EXPECT_DEATH(static_cast<void>(s.boolean("name")), "name");
  Schema twice = schema_;
  twice.options.push_back({.name = "name"});
  EXPECT_DEATH(static_cast<void>(load(twice, {})), "name");
  Schema unreadable = schema_;
  unreadable.options.push_back({.name = "x", .type = Type::kInt64, .default_text = "y"});
  EXPECT_DEATH(static_cast<void>(load(unreadable, {})), "x");
  Schema both = schema_;
  both.items.options.push_back({.name = "list"});
  EXPECT_DEATH(static_cast<void>(load(both, {})), "list");
}

// A key that is misspelt is the reason, more often than not, that another is refused.
TEST_F(Load, AFailureHasTheWarningsBesideIt) {
  schema_.etcd_file_rules = true;
  write("nmae:\nint: many\n");
  const Loaded loaded = load(schema_, {{flag_}, {}});
  const Exit& exit = std::get<Exit>(loaded);
  EXPECT_EQ(exit.text, path_ + ":2: int: invalid value \"many\": parse error\n");
  EXPECT_THAT(exit.warnings,
              ElementsAre(path_ + ":1: nmae: unknown key, ignored; did you mean name?"));
}

TEST_F(Load, ACheckFindsAllMistakes) {
  schema_.etcd_file_rules = true;
  write("nmae: x\nint: many\nflag-only: x\ngone: x\neven: 4\n");
  const auto outcome = check(schema_, {{flag_}, {"ETCD_UINT=x"}});
  const Checked& checked = std::get<Checked>(outcome);
  std::vector<std::string> texts;
  for (const Mistake& mistake : checked.mistakes) texts.push_back(mistake.text);
  EXPECT_THAT(texts, ElementsAre("invalid value \"x\" for ETCD_UINT: parse error",
                                 path_ + ":2: int: invalid value \"many\": parse error",
                                 path_ + ":4: gone is not supported by this release: it is gone",
                                 path_ + ":1: nmae: unknown key; did you mean name?",
                                 path_ + ":3: flag-only: unknown key; this setting is available "
                                         "only as a flag"));
  EXPECT_EQ(checked.settings.int64("int"), -1);
  EXPECT_EQ(checked.settings.uint64("even"), 4U);
  EXPECT_EQ(checked.settings.line_of("even"), path_ + ":5");
}

TEST_F(Load, ACheckGoesOnBehindAWrongFlag) {
  const Input input{{"--xyz", "4", "--int=x", "--name=n", "--uint"}, {}};
  const auto outcome = check(schema_, input);
  const Checked& checked = std::get<Checked>(outcome);
  std::vector<std::string> texts;
  for (const Mistake& mistake : checked.mistakes) texts.push_back(mistake.text);
  EXPECT_THAT(texts, ElementsAre("flag provided but not defined: argument 1",
                                 "invalid value \"x\" for flag -int: parse error",
                                 "flag needs an argument: -uint"));
  EXPECT_EQ(checked.mistakes[1].option, "int");
  EXPECT_EQ(checked.settings.string("name"), "n");
  EXPECT_TRUE(std::holds_alternative<Exit>(check(schema_, {{"--help"}, {}})));
  EXPECT_TRUE(has_flag(schema_, {{"--xyz", "--bool"}, {}}, "bool"));
  EXPECT_FALSE(has_flag(schema_, {{"--bool=false"}, {}}, "bool"));
}

TEST_F(Load, AMistakeOfAFilesValueHasItsLine) {
  write("int: 5\nname: x\n");
  const auto outcome = check(schema_, {{flag_, "--uint=x"}, {}});
  const Checked& checked = std::get<Checked>(outcome);
  Mistakes mistakes(checked.settings, checked.mistakes);
  mistakes.add("int", "--int is odd");
  mistakes.add("even", "--even is large");
  mistakes.add("uint", "--uint is 0");  // it could not be read
  const Exit exit = check_result("the configuration", mistakes.all(), {"a warning"});
  EXPECT_EQ(exit.code, 1);
  EXPECT_EQ(exit.text, "invalid value \"x\" for flag -uint: parse error\n" + path_ +
                           ":1: --int is odd\n--even is large\n");
  EXPECT_THAT(exit.warnings, ElementsAre("a warning"));
  EXPECT_EQ(check_result("the configuration", {}, {}).text, "the configuration is right\n");
}

}  // namespace
}  // namespace gatehouse::config
