// The configuration file: what it may say, and errors that name file, line and key.
#include "common/config/file.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>

#include "tests/common/config/schema_for_test.h"

namespace gatehouse::config {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;

class File : public ::testing::Test {
 protected:
  Result<FileContent> parse(const std::string& text) const {
    return parse_config_text(schema_, "f.yaml", text);
  }
  // The value of an option as an operator would write it; "-" when the file does not give it.
  std::string value(const std::string& text, const std::string& name) const {
    const Result<FileContent> content = parse(text);
    if (!content.ok()) return content.status().message();
    for (size_t i = 0; i < schema_.options.size(); ++i) {
      if (schema_.options[i].name != name) continue;
      if (!content->values[i].has_value()) return "-";
      return value_text(schema_.options[i].type, content->values[i]->value);
    }
    return "no such option";
  }

  std::string first_mistake(const std::string& text) const {
    const Result<FileContent> content = parse(text);
    if (!content.ok()) return content.status().message();
    return content->mistakes.empty() ? "" : content->mistakes.front().text;
  }

  const Schema schema_ = schema_for_test();
};

TEST_F(File, AnUnclosedQuoteDoesNotSwallowLaterSettings) {
  for (const char* rest :
       {"'a\nbool: true\n", "\"a\nbool: true\n\n  ", "'a\n", "'a", "'a''\n# comment\n"}) {
    EXPECT_EQ(first_mistake(std::string("int: 1\nname: ") + rest),
              "f.yaml:2: a quote is not closed")
        << rest;
  }
  EXPECT_EQ(value("name: 'two\n  lines'\n", "name"), "two lines");
  EXPECT_EQ(value("name: it's # isn't\n", "name"), "it's");
  EXPECT_EQ(value("name: |\n  'a\n", "name"), "'a\n");
}

TEST_F(File, AnUnknownKeyIsShownWithoutAValueThatRunsIntoIt) {
  for (const char* separator : {":", "=", " "}) {
    const Result<FileContent> content =
        parse(std::string("int: 1\nsecret") + separator + "hunter2\n");
    ASSERT_TRUE(content.ok()) << content.status().message();
    ASSERT_EQ(content->unknown.size(), 1U);
    EXPECT_EQ(content->unknown[0].place, std::string("f.yaml:2: secret") + separator + "...");
  }
}

TEST_F(File, ReadsEachType) {
  const std::string text =
      "# a comment\n"
      "name: 'quoted: text'\n"
      "bool: true\n"
      "int: -5\n"
      "uint: 0x10\n"
      "uint32: 12\n"
      "duration: 1h30m\n"
      "bytes: 2MiB\n"
      "list: x,y\n"
      "enum: two\n"
      "client-transport-security:\n"
      "  cert-file: /c.pem\n";
  EXPECT_EQ(value(text, "name"), "quoted: text");
  EXPECT_EQ(value(text, "bool"), "true");
  EXPECT_EQ(value(text, "int"), "-5");
  EXPECT_EQ(value(text, "uint"), "16");
  EXPECT_EQ(value(text, "uint32"), "12");
  EXPECT_EQ(value(text, "duration"), "1h30m0s");
  EXPECT_EQ(value(text, "bytes"), "2MiB");
  EXPECT_EQ(value(text, "list"), "x,y");
  EXPECT_EQ(value(text, "enum"), "two");
  EXPECT_EQ(value(text, "cert-file"), "/c.pem");
  EXPECT_EQ(value(text, "even"), "-");
}

TEST_F(File, MayBeJson) {
  const std::string text =
      R"({"name": "x", "duration": 5000000000, "list": ["a", "b,c"], )"
      R"("client-transport-security": {"cert-file": "/c.pem"}, "bool": false})";
  EXPECT_EQ(value(text, "name"), "x");
  EXPECT_EQ(value(text, "duration"), "5s");  // nanoseconds, as in etcd's files
  EXPECT_EQ(value(text, "cert-file"), "/c.pem");
  EXPECT_EQ(value(text, "bool"), "false");
  const Result<FileContent> content = parse(text);
  ASSERT_TRUE(content.ok());
  EXPECT_THAT(std::get<std::vector<std::string>>(content->values[7]->value),
              ElementsAre("a", "b,c"));
}

TEST_F(File, TakesTheWordsOfYaml) {
  for (const auto* yes : {"yes", "on", "True", "y"}) {
    EXPECT_EQ(value(std::string("bool: ") + yes, "bool"), "true") << yes;
  }
  for (const auto* no : {"no", "Off", "N", "FALSE"}) {
    EXPECT_EQ(value(std::string("bool: ") + no, "bool"), "false") << no;
  }
  EXPECT_EQ(value("list: [a, b]", "list"), "a,b");
  EXPECT_EQ(value("list:\n- a\n- b\n", "list"), "a,b");
  EXPECT_EQ(value("duration: \"250ms\"", "duration"), "250ms");
  EXPECT_EQ(value("duration: 0", "duration"), "0s");
  EXPECT_EQ(value("x: &a [p, q]\nlist: *a", "list"), "p,q");
}

// As etcd's reader.
TEST_F(File, KeysMayBeInCapitals) {
  const std::string text = "Name: X\nClient-Transport-Security: {Cert-File: /C.pem}\n";
  EXPECT_EQ(value(text, "name"), "X");
  EXPECT_EQ(value(text, "cert-file"), "/C.pem");
  const Result<FileContent> twice = parse("name: a\nNAME: b\n");
  ASSERT_TRUE(twice.ok());
  ASSERT_EQ(twice->mistakes.size(), 1U);
  EXPECT_EQ(twice->mistakes[0].text, "f.yaml:2: name: given twice");
}

TEST_F(File, OnlyTheFirstDocumentCounts) {
  const Result<FileContent> two = parse("name: a\n---\nname: b\n");
  ASSERT_TRUE(two.ok());
  EXPECT_EQ(value("name: a\n---\nname: b\n", "name"), "a");
  EXPECT_EQ(two->second_document_line, 3);
  ASSERT_EQ(two->misplaced.size(), 1U);
  EXPECT_EQ(two->misplaced[0].place, "f.yaml:3: name");
  for (const auto* one : {"---\nname: a\n", "name: a\n---\n", "name: a\n...\n"}) {
    EXPECT_EQ(parse(one)->second_document_line, 0) << one;
  }
}

// yaml-cpp finds no document in these, and no end of them.
TEST_F(File, WhatIsNeitherKeyNorValueIsAMistake) {
  for (const auto* text : {",name: a\n", ",b\n-bool=x"}) {
    EXPECT_EQ(parse(text).status().message(), "f.yaml:1: neither a key nor a value") << text;
  }
  EXPECT_EQ(first_mistake("name: a\n---\n,\n"), "f.yaml:3: neither a key nor a value");
}

TEST_F(File, NothingIsNotAValue) {
  for (const auto* text : {"", "# only a comment\n", "---\n", "name:\n", "name: ~\n",
                           "client-transport-security:\n"}) {
    EXPECT_EQ(value(text, "name"), "-") << text;
    EXPECT_TRUE(parse(text)->unknown.empty()) << text;
  }
  EXPECT_EQ(value("name: \"\"", "name"), "");
}

TEST_F(File, ListsAllMistakes) {
  const Result<FileContent> content =
      parse("int: many\nname: a\nname: b\nrooms:\n- doors: x\n  dors: 2\neven: 3\nbool: true\n");
  ASSERT_TRUE(content.ok());
  std::vector<std::string> texts;
  for (const Mistake& mistake : content->mistakes) texts.push_back(mistake.text);
  EXPECT_THAT(texts, ElementsAre("f.yaml:1: int: invalid value \"many\": parse error",
                                 "f.yaml:3: name: given twice",
                                 "f.yaml:5: rooms[0].doors: invalid value \"x\": parse error",
                                 "f.yaml:6: rooms[0].dors: unknown key",
                                 "f.yaml:7: even: invalid value \"3\": must be even"));
  EXPECT_EQ(content->mistakes.front().option, "int");
}

std::string utf16(const std::string& text, bool big_endian, bool mark) {
  std::string bytes;
  const auto add = [&](char high, char low) {
    bytes += big_endian ? high : low;
    bytes += big_endian ? low : high;
  };
  if (mark) add('\xfe', '\xff');
  for (const char c : text) add('\0', c);
  return bytes;
}

TEST_F(File, MayHaveAnyEncodingAndLineEnds) {
  const std::string text = "# a comment\nname: x\nint: 5\n";
  std::string cr, crlf;
  for (const char c : text) {
    cr += c == '\n' ? '\r' : c;
    crlf += c == '\n' ? std::string("\r\n") : std::string(1, c);
  }
  for (const std::string& form :
       {text, cr, crlf, "\xef\xbb\xbf" + cr, utf16(text, false, true), utf16(cr, true, true),
        utf16(crlf, false, false), utf16(text, true, false)}) {
    EXPECT_EQ(value(form, "name"), "x");
    EXPECT_EQ(value(form, "int"), "5");
    EXPECT_TRUE(parse(form)->warnings.empty());
  }
  EXPECT_EQ(value("client-transport-security:\n  cert-file:\tx\t\nint:\t5\n", "cert-file"), "x");
  EXPECT_EQ(value("{\n\t\"name\":\t\"a\tb\",\n\t\"int\": 5\n}\n", "name"), "a\tb");
  // Lines are counted as editors do.
  EXPECT_EQ(first_mistake("# a\r\rint: x\r\n"), "f.yaml:3: int: invalid value \"x\": parse error");
  EXPECT_EQ(first_mistake("int: 1\nname: Z\xfcrich\n"),
            "f.yaml:2: not UTF-8; save the file as UTF-8");
  EXPECT_EQ(first_mistake("name: x\n\x04\nint: x\n"), "f.yaml:2: a control character (4)");
}

TEST_F(File, KeepsTheTabsOfAValue) {
  EXPECT_EQ(value("name: |\n  cat <<-EOF\n  \ttext\n  \tEOF\n  exit 1\n", "name"),
            "cat <<-EOF\n\ttext\n\tEOF\nexit 1\n");
  EXPECT_EQ(value("name: |\n  \tfirst\n", "name"), "\tfirst\n");
  EXPECT_THAT(first_mistake("name: |\n  \ta\nint: *x\n"), testing::Not(HasSubstr("tabs")));
}

TEST_F(File, RefusesTabsAsIndentationWithTheirLine) {
  for (const char* text :
       {"int: 1\nclient-transport-security:\n\tcert-file: x\n", "int: 1\nlist:\n\t- a\n",
        "name: |\n  cat <<-EOF\n\ttext\n", "rooms:\n- name: a\n\tdoors: 2\n",
        "rooms:\n- name: 'a'\n \tdoors: 2\n"}) {
    EXPECT_THAT(first_mistake(text), testing::AllOf(testing::StartsWith("f.yaml:3: "),
                                                    HasSubstr("line 3 is indented with tabs")))
        << text;
  }
}

TEST_F(File, WithoutSettingsSaysSo) {
  for (const auto* text : {"", "# only a comment\n", "---\n", "{}", "\r\r", "\xef\xbb\xbf"}) {
    EXPECT_THAT(parse(text)->warnings, ElementsAre("no settings in f.yaml")) << text;
  }
}

TEST_F(File, ListsWhatItDoesNotKnow) {
  const Result<FileContent> content = parse(
      "name: x\nproxy: off\nclient-transport-security:\n  who: me\nflag-only: 1\ndeep:\n  er: 1\n");
  ASSERT_TRUE(content.ok());
  std::vector<std::string> places;
  for (const UnknownKey& unknown : content->unknown) {
    places.push_back(unknown.place);
    EXPECT_EQ(unknown.is_flag, unknown.place == "f.yaml:5: flag-only");
  }
  EXPECT_THAT(places, ElementsAre("f.yaml:2: proxy", "f.yaml:4: client-transport-security.who",
                                  "f.yaml:5: flag-only", "f.yaml:6: deep"));
}

TEST_F(File, ErrorsNameFileLineAndKey) {
  const struct {
    const char *text, *message;
  } cases[] = {
      {"name: x\nint: many\n", "f.yaml:2: int: invalid value \"many\": parse error"},
      {"duration: 5m3\n",
       "f.yaml:1: duration: invalid value \"5m3\": time: missing unit in duration \"5m3\""},
      {"even: 3\n", "f.yaml:1: even: invalid value \"3\": must be even"},
      {"bool: \"yes\"\n", "f.yaml:1: bool: invalid value \"yes\": parse error"},
      {"\n\nuint32: -1\n", "f.yaml:3: uint32: invalid value \"-1\": parse error"},
      {"name: [a]\n", "f.yaml:1: name: expected a single value"},
      {"name: {a: b}\n", "f.yaml:1: name: expected a single value"},
      {"list: {a: b}\n", "f.yaml:1: list: expected a list or a comma-separated string"},
      {"list: [[a]]\n", "f.yaml:1: list: expected a list of strings"},
      {"client-transport-security: x\n",
       "f.yaml:1: client-transport-security: expected a mapping of keys to values"},
      {"name: a\nname: b\n", "f.yaml:2: name: given twice"},
      {"client-transport-security:\n  cert-file: a\n  cert-file: b\n",
       "f.yaml:3: client-transport-security.cert-file: given twice"},
      {"[a]: b\n", "f.yaml:1: a key must be a plain word"},
      {"just words\n", "f.yaml:1: expected a mapping of keys to values"},
      {"- a\n", "f.yaml:1: expected a mapping of keys to values"},
      {"rooms: x\n", "f.yaml:1: rooms: expected a list of mappings"},
      {"rooms:\n- name: a\n- b\n",
       "f.yaml:3: rooms: expected a mapping of keys to values for each item"},
      {"rooms:\n- name: a\n- name: b\n  doors: many\n",
       "f.yaml:4: rooms[1].doors: invalid value \"many\": parse error"},
      {"rooms: [{even: 3}]\n", "f.yaml:1: rooms[0].even: invalid value \"3\": must be even"},
      {"rooms: [{name: a, name: b}]\n", "f.yaml:1: rooms[0].name: given twice"},
      {"rooms: [{client-transport-security: x}]\n",
       "f.yaml:1: rooms[0].client-transport-security: expected a mapping of keys to values"},
      {"rooms: [{[a]: b}]\n", "f.yaml:1: a key must be a plain word"},
      {"rooms:\n- dors: 2\n", "f.yaml:2: rooms[0].dors: unknown key"},
      {"rooms: [{int: 2}]\n", "f.yaml:1: rooms[0].int: unknown key"},  // the program's alone
      {"rooms: [{rooms: []}]\n", "f.yaml:1: rooms[0].rooms: unknown key"},
  };
  for (const auto& c : cases) EXPECT_EQ(first_mistake(c.text), c.message) << c.text;
}

TEST_F(File, BadYamlIsAnErrorAndNoException) {
  EXPECT_THAT(parse("name: x\nlist: [a\n").status().message(), HasSubstr("f.yaml:"));
  EXPECT_FALSE(parse("a: *nowhere").ok());
  EXPECT_FALSE(parse("\"unclosed").ok());
  EXPECT_FALSE(parse("a: b: c").ok());
  EXPECT_NE(first_mistake("list: &a [*a]"), "");
  EXPECT_FALSE(parse(std::string(100'000, '[')).ok());
}

TEST_F(File, IsReadFromDisk) {
  std::string pattern = testing::TempDir() + "gatehouse-config-XXXXXX";
  const std::string directory = mkdtemp(pattern.data());
  const std::string path = directory + "/c.yaml";
  EXPECT_EQ(read_config_file(schema_, path).status().message(),
            "cannot read configuration file " + path + ": No such file or directory");
  EXPECT_EQ(read_config_file(schema_, directory).status().message(),
            "cannot read configuration file " + directory + ": Is a directory");
  std::ofstream(path) << "int: x\n";
  EXPECT_EQ(read_config_file(schema_, path)->mistakes.front().text,
            path + ":1: int: invalid value \"x\": parse error");
  std::ofstream(path) << "{} " << std::string(kMaxConfigFileBytes - 3, '#');
  EXPECT_TRUE(read_config_file(schema_, path).ok());
  std::ofstream(path) << std::string(kMaxConfigFileBytes + 1, '#');
  EXPECT_THAT(read_config_file(schema_, path).status().message(), HasSubstr("larger than"));
  std::filesystem::remove_all(directory);
}

}  // namespace
}  // namespace gatehouse::config
