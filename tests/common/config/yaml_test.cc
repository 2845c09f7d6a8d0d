#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

#include "common/config/config.h"

namespace gatehouse::config {
namespace {

using ::testing::HasSubstr;

// The items as "name:port ", followed by everything that was reported.
std::string listed(const std::string& text) {
  Schema schema;
  schema.items = {.key = "services", .options = {{.name = "name"}, {.name = "port"}}};
  const Result<Listed> list = load_items(schema, "f", text);
  if (!list.ok()) return list.status().message();
  std::string out;
  for (const Settings& item : list->items) {
    out.append(item.string("name")).append(":").append(item.string("port")).append(" ");
  }
  for (const std::string& mistake : list->mistakes) out += mistake;
  for (const std::string& key : list->unknown_keys) out += key;
  return out;
}

TEST(Yaml, ItemsComeFromEveryDocument) {
  EXPECT_EQ(listed("services: [{name: a}]\n---\n---\nservices: [{name: b}]\n---\n"), "a: b: ");
  EXPECT_EQ(listed("services: [{name: a}]\n---\nservices: [{nme: b}]\n"),
            "a: f:3: services[1].nme: unknown key");
  EXPECT_EQ(listed("services: [{name: a}]\n---\n,\n"), "f:3: neither a key nor a value");
  EXPECT_EQ(listed("# none yet\n"), "");
  EXPECT_EQ(listed(" \n"), "f is empty; to declare nothing, write \"services: []\"");
}

TEST(Yaml, ExplicitKeysAndEarlierMergesWin) {
  EXPECT_EQ(listed("defaults: &d\n  port: 1\n"
                   "services:\n"
                   "- &a {<<: *d, name: a}\n"
                   "- &b {<<: *a, name: b, port: 2}\n"
                   "- {name: c, <<: [*a, *b]}\n"),
            "a:1 b:2 c:1 ");
}

TEST(Yaml, TagsAreRefusedWithoutBeingQuoted) {
  for (const char* text :
       {"services: [{name: !ENV a}]", "services:\n- name: !hunter2\n", "services: !include f",
        "services: [!x {name: a}]", "services: [{!x name: a}]", "--- !x\nservices: [{name: a}]",
        "services: [{name: !!binary YQ==}]", "d: &d {name: !ENV a}\nservices: [{<<: *d}]"}) {
    const std::string result = listed(text);
    EXPECT_THAT(result, testing::StartsWith("f:")) << text;
    EXPECT_THAT(result, HasSubstr("YAML tags are not supported")) << text;
    EXPECT_THAT(result, testing::Not(HasSubstr("hunter2")));
  }
  EXPECT_EQ(listed("services: !!seq [{name: '!a', port: !!str 1}]"), "!a:1 ");
}

TEST(Yaml, UnknownKeysAreStillReportedNextToAnchors) {
  EXPECT_EQ(listed("defaults: &d {port: 1}\nother: *d\n"), "f:2: other");
  EXPECT_THAT(listed("services: [{<<: {prt: 1}}]"), HasSubstr("prt: unknown key"));
  EXPECT_THAT(listed("services: [{'<<': {port: 1}}]"), HasSubstr("<<: unknown key"));
}

TEST(Yaml, InvalidMergesAreErrors) {
  EXPECT_THAT(listed("services: [{<<: 1}]"), HasSubstr("f:1: << requires a mapping"));
  EXPECT_THAT(listed("services: [&a {<<: *a}]"), HasSubstr("f:1: << is circular"));
}

TEST(Yaml, InvisibleIndentationIsNamed) {
  EXPECT_THAT(listed("services:\n\t- name: a\n\t\tport: 1\n"),
              HasSubstr("line 2 is indented with tabs"));
  for (const char* text : {"services:\n\u00a0\u00a0- name: a\n", "services:\n \u00a0- name: a\n",
                           "services:\n  - name: a\n  \u00a0 port: 1\n"}) {
    EXPECT_THAT(listed(text), HasSubstr("indented with no-break spaces")) << text;
  }
}

}  // namespace
}  // namespace gatehouse::config
