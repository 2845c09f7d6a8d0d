#include "proxy/host/declarations/declared_files.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <stdlib.h>

#include <filesystem>
#include <fstream>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "tests/common/sim/executor.h"
#include "tests/common/sim/log_capture.h"

namespace gatehouse::agent {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

class DeclaredFilesTest : public ::testing::Test {
 protected:
  DeclaredFilesTest() {
    std::string name = ::testing::TempDir() + "gatehouse-services-XXXXXX";
    EXPECT_NE(mkdtemp(name.data()), nullptr);
    directory_ = name;
    sources_ = {(directory_ / "proxy.yaml").string(), (directory_ / "services.d").string(), "h"};
    std::filesystem::create_directory(directory_ / "services.d");
  }
  ~DeclaredFilesTest() override { std::filesystem::remove_all(directory_); }

  void write(const std::string& file, const std::string& text) {
    std::ofstream(directory_ / file) << text;
  }
  void start() {
    files_.emplace(
        sim_, sources_, log_.logger(),
        [this](const Declared& declared) {
          ++changes_;
          names_.clear();
          for (const Declaration& service : declared.services) names_.push_back(service.name);
        },
        (directory_ / "copies").string());
  }
  void look(int times) { sim_.advance(times * DeclaredFiles::kLookMs); }

  std::filesystem::path directory_;
  Sources sources_;
  env::SimExecutor sim_;
  log::Capture log_;
  std::vector<std::string> names_;
  int changes_ = 0;
  std::optional<DeclaredFiles> files_;
};

TEST_F(DeclaredFilesTest, AreTheProxysAndThoseOfADirectory) {
  write("proxy.yaml", "endpoints: a:1\nservices: [{name: own, port: 1}]\n");
  write("services.d/b.yaml", "services: [{name: b, port: 1}]\n");
  write("services.d/a.yml", "services: [{name: a, port: 1}]\n");
  write("services.d/c.json", R"({"services": [{"name": "c", "port": 1}]})");
  write("services.d/b.yaml.dpkg-new", "services: [{name: no, port: 1}]\n");
  write("services.d/.b.yaml", "services: [{name: no, port: 1}]\n");
  start();
  EXPECT_THAT(names_, ElementsAre("own", "a", "b", "c"));
  look(10);
  EXPECT_EQ(changes_, 1);
}

TEST_F(DeclaredFilesTest, StayThroughARename) {
  write("services.d/a.yaml", "services: [{name: a, port: 1}]\n");
  start();
  std::filesystem::rename(directory_ / "services.d/a.yaml", directory_ / "services.d/b.yaml");
  for (int i = 0; i < 4; ++i) {
    look(1);
    EXPECT_THAT(names_, ElementsAre("a"));
  }
}

TEST_F(DeclaredFilesTest, StayWhileTheDirectoryCannotBeListed) {
  write("services.d/a.yaml", "services: [{name: a, port: 1}]\n");
  start();
  // Permissions would not stop root.
  std::filesystem::rename(directory_ / "services.d", directory_ / "moved");
  std::filesystem::create_symlink("services.d", directory_ / "services.d");
  look(3);
  EXPECT_THAT(names_, ElementsAre("a"));
  EXPECT_EQ(log_.count("keeping its previous declarations"), 1U);
  names_.clear();
  start();
  EXPECT_THAT(names_, ElementsAre("a"));
  std::filesystem::remove(directory_ / "services.d");
  look(2);
  EXPECT_THAT(names_, IsEmpty());
}

TEST_F(DeclaredFilesTest, OutlastAMistakeAndARestartButNotTheirRemoval) {
  write("services.d/a.yaml", "services: [{name: a, port: 1}]\n");
  start();
  write("services.d/a.yaml", "services: [{name: a, prot: 1}, {name: b, port: 1}]\n");
  start();
  EXPECT_THAT(names_, ElementsAre("b", "a"));
  files_.reset();
  std::filesystem::remove(directory_ / "services.d/a.yaml");
  start();
  write("services.d/a.yaml", "services: [{name: c, port: 1}, {}]\n");
  start();
  EXPECT_THAT(names_, ElementsAre("c"));
}

TEST_F(DeclaredFilesTest, MayBeJsonWithSurrogatePairs) {
  write("services.d/a.json",
        R"({"services": [{"name": "a", "port": 1, "text": "\ud83d\ude80 \\ud83d"}]})");
  write("services.d/b.yaml", R"(services: [{name: b, port: 1, text: '\ud83d\ude80'}])");
  const Declared declared = read_declared(sources_);
  ASSERT_EQ(declared.services.size(), 2U);
  EXPECT_EQ(declared.services[0].text, "\xF0\x9F\x9A\x80 \\ud83d");
  EXPECT_EQ(declared.services[1].text, R"(\ud83d\ude80)");
}

TEST_F(DeclaredFilesTest, ComeAndGo) {
  write("proxy.yaml", "{}");  // an unreadable file would be reported as rejected
  std::filesystem::remove(directory_ / "services.d");
  start();
  EXPECT_EQ(changes_, 0);
  std::filesystem::create_directory(directory_ / "services.d");
  write("services.d/a.yaml", "services: [{name: a, port: 1}]\n");
  look(1);
  EXPECT_THAT(names_, IsEmpty()) << "it may still be written";
  look(1);
  EXPECT_THAT(names_, ElementsAre("a"));
  write("services.d/a.yaml", "services: [{name: a, port: 1}, {name: b, port: 1}]\n");
  look(2);
  EXPECT_THAT(names_, ElementsAre("a", "b"));
  std::filesystem::remove(directory_ / "services.d/a.yaml");
  look(1);
  EXPECT_THAT(names_, IsEmpty());
}

TEST_F(DeclaredFilesTest, StayWhenAFailedCommandEmptiesTheirFile) {
  write("proxy.yaml", "endpoints: a:1\nservices: [{name: own, port: 1}]\n");
  write("services.d/a.yaml", "services: [{name: a, port: 1}]\n");
  write("services.d/example.yaml", "# services: [{name: example, port: 1}]\n");
  start();
  for (const char* rest : {"", "\n", "# generated, not []\n", "# generated\nservices:\n"}) {
    write("proxy.yaml", rest);
    write("services.d/a.yaml", rest);
    look(2);
    EXPECT_THAT(names_, ElementsAre("own", "a")) << rest;
  }
  EXPECT_EQ(log_.count("a.yaml is empty"), 4U);
  EXPECT_EQ(log_.count("example.yaml"), 0U);
  write("proxy.yaml", "endpoints: a:1\n");
  look(2);
  EXPECT_THAT(names_, ElementsAre("a"));
  for (const char* rest : {"", "services:\n"}) {
    write("services.d/a.yaml", rest);
    names_.clear();
    start();
    EXPECT_THAT(names_, ElementsAre("a")) << "after a restart";
  }
  write("services.d/a.yaml", "services: []\n");
  look(2);
  EXPECT_THAT(names_, IsEmpty());
}

TEST_F(DeclaredFilesTest, StayIfTheirSavedCopyIsIndentedWithTabs) {
  const std::string text = "services:\n\t- {name: a, port: 1}\n";
  write("services.d/a.yaml", text);
  ASSERT_TRUE(LastValid((directory_ / "copies").string())
                  .save((directory_ / "services.d/a.yaml").string(), {text, false})
                  .ok());
  start();
  EXPECT_THAT(names_, ElementsAre("a"));
  EXPECT_EQ(log_.count("line 2 is indented with tabs"), 1U);
}

TEST_F(DeclaredFilesTest, StayIfTheirSavedCopyHasAnUnclosedQuote) {
  const std::string text = "services:\n- name: a\n  port: 1\n  text: \"b\n";
  write("services.d/a.yaml", text);
  ASSERT_TRUE(LastValid((directory_ / "copies").string())
                  .save((directory_ / "services.d/a.yaml").string(), {text, false})
                  .ok());
  start();
  EXPECT_THAT(names_, ElementsAre("a"));
  EXPECT_EQ(log_.count("a.yaml:4: a quote is not closed"), 1U);
}

TEST_F(DeclaredFilesTest, StayIfTheirSavedCopyIsInLatin1) {
  const std::string text = "services: [{name: a, port: 1, tags: [Z\xfcrich]}]\n";
  write("services.d/a.yaml", text);
  ASSERT_TRUE(LastValid((directory_ / "copies").string())
                  .save((directory_ / "services.d/a.yaml").string(), {text, false})
                  .ok());
  start();
  EXPECT_THAT(names_, ElementsAre("a"));
  EXPECT_EQ(log_.count("a.yaml:1: not UTF-8"), 1U);
}

TEST_F(DeclaredFilesTest, WithAnotherEndingAreReportedUnlessTheyAreSetAside) {
  for (const char* name : {"a.conf", "b", "c.yaml.txt", "d.yaml.dpkg-old", "e.bak", "f.conf~"}) {
    write(std::string("services.d/") + name, "services: [{name: a, port: 1}]");
  }
  write("services.d/web.mustache", "{{#services.web}}{{/services.web}}");
  start();
  look(3);
  EXPECT_THAT(names_, IsEmpty());
  EXPECT_EQ(log_.count("is ignored because its name does not end in .yaml"), 3U);
  EXPECT_EQ(read_declared(sources_).rejected.size(), 3U);
}

TEST_F(DeclaredFilesTest, StayIfTheirSavedCopyHasAStrictTemplate) {
  const std::string path = (directory_ / "services.d/a.yaml").string();
  const std::string text = "templates: [{source: /a, destination: /b, keys: /c, strict: true}]";
  write("services.d/a.yaml", text);
  sources_.dry_run = true;  // the files need not belong to root
  ASSERT_TRUE(LastValid((directory_ / "copies").string()).save(path, {text, true}).ok());
  size_t templates = 0;
  files_.emplace(
      sim_, sources_, log_.logger(),
      [&](const Declared& declared) { templates = declared.templates.size(); },
      (directory_ / "copies").string());
  EXPECT_EQ(templates, 1U);
  EXPECT_EQ(log_.count("templates[0].strict: unknown key"), 1U);
}

TEST_F(DeclaredFilesTest, WithAMistakeChangeNothing) {
  write("services.d/a.yaml", "services: [{name: a, port: 1}, {name: b}]\n");
  write("services.d/c.yaml", "services: [{name: c, port: 1}]\n");
  start();
  EXPECT_THAT(names_, ElementsAre("a", "c")) << "at the start each entry stands for itself";
  EXPECT_EQ(log_.count("a.yaml:1: services: b needs a port"), 1u);
  write("services.d/a.yaml", "services: [{name: new, port: 1}, {name: b, prot: 1}]\n");
  write("services.d/c.yaml", "services: [{name: c\n");
  look(5);
  EXPECT_THAT(names_, ElementsAre("a", "c"));
  EXPECT_EQ(log_.count("keeping its previous declarations"), 2u) << "once for each change";
}

TEST_F(DeclaredFilesTest, CannotDeclareOneThingTwice) {
  write("services.d/a.yaml", "services: [{name: a, port: 1}]\n");
  write("services.d/b.yaml",
        "services:\n- {name: a, port: 2}\n- {name: a, port: 3, instance: x}\n");
  start();
  EXPECT_THAT(names_, ElementsAre("a", "a"));
  const std::string directory = sources_.directory;
  EXPECT_THAT(find_mistakes(sources_, [](const TemplateDeclaration&) { return Status(); }),
              ElementsAre(directory + "/b.yaml:2: services: a is declared at " + directory +
                          "/a.yaml:1 already; set a different instance name for each"));
}

}  // namespace
}  // namespace gatehouse::agent
