#include "proxy/host/declarations/declaration.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "tests/common/config/command_line.h"

namespace gatehouse::agent {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

using Kind = CheckOptions::Kind;

class DeclarationTest : public ::testing::Test {
 protected:
  void read(const std::string& text, bool has_options = false) {
    const config::testing::ConfigFile file(text);
    Result<DeclaredFile> read = read_declarations(file.path(), "Web1.example.com", has_options);
    const auto relative = [&](std::string line) {
      const size_t at = line.find(file.path());
      return at == std::string::npos ? line : line.replace(at, file.path().size(), "F");
    };
    services_.clear();
    mistakes_.clear();
    places_.clear();
    if (!read.ok()) return mistakes_.push_back(relative(read.status().message()));
    for (const auto& entry : read->entries) {
      services_.push_back(entry.service);
      places_.push_back(relative(entry.place));
    }
    for (const std::string& mistake : read->mistakes) mistakes_.push_back(relative(mistake));
  }

  std::vector<Declaration> services_;
  std::vector<std::string> places_;
  std::vector<std::string> mistakes_;
};

TEST_F(DeclarationTest, NeedsANameAndAPort) {
  read("services:\n  - name: db\n    port: 5432\n");
  EXPECT_THAT(mistakes_, IsEmpty());
  ASSERT_EQ(services_.size(), 1u);
  Declaration expected;
  expected.name = "db";
  expected.instance = "web1";
  expected.port = 5432;
  expected.owner = "web1.example.com";
  EXPECT_EQ(services_.front(), expected);
  EXPECT_EQ(expected.checks[0].kind, Kind::kTcp);
}

TEST_F(DeclarationTest, AFieldWithoutAValueNamesTheKindOfCheck) {
  const std::string service = "services:\n- name: a\n  port: 1\n  ";
  for (const auto& [check, kind] :
       std::vector<std::pair<std::string, Kind>>{{"check:\n    grpc:\n", Kind::kGrpc},
                                                 {"check: {grpc:}", Kind::kGrpc},
                                                 {"checks:\n  - grpc:\n    tls: true", Kind::kGrpc},
                                                 {"check: {http: }", Kind::kHttp},
                                                 {"check: {https: ~}", Kind::kHttp},
                                                 {"check: {ttl: 5s, grpc: null}", Kind::kTtl},
                                                 {"check: {http: null, grpc: null}", Kind::kTcp}}) {
    read(service + check);
    ASSERT_THAT(mistakes_, IsEmpty()) << check;
    EXPECT_EQ(services_.at(0).checks.at(0).kind, kind) << check;
    EXPECT_EQ(services_.at(0).checks.at(0).path, kind == Kind::kHttp ? "/" : "") << check;
  }
  for (const char* check : {"check: {exec: }", "checks: [{ttl: }]"}) {
    read(service + check);
    EXPECT_THAT(mistakes_, ElementsAre(::testing::HasSubstr(" needs a "))) << check;
  }
}

TEST_F(DeclarationTest, ACheckMayBeAUrl) {
  const auto target = [this](const std::string& check) {
    read("services: [{name: a, port: 1, check: {" + check + "}}]");
    if (!mistakes_.empty()) return mistakes_.front().substr(mistakes_.front().rfind(": ") + 2);
    const CheckOptions& options = services_.at(0).checks.at(0);
    return (options.tls ? "tls " : "") + options.address + ' ' + std::to_string(options.port) +
           ' ' + options.path;
  };
  EXPECT_EQ(target("http: 'http://localhost:8080/healthz?a=b#top'"), "localhost 8080 /healthz?a=b");
  EXPECT_EQ(target("http: 'HTTPS://app.example'"), "tls app.example 443 /");
  EXPECT_EQ(target("http: 'http://[::1]?a'"), "::1 80 /?a");
  EXPECT_EQ(target("https: '//localhost:8443/z'"), "tls localhost 8443 /z");
  EXPECT_EQ(target("http: '//api/z'"), " 0 //api/z");
  EXPECT_EQ(target("http: '/probe?to=http://a:1/'"), " 0 /probe?to=http://a:1/");
  EXPECT_EQ(target("https: 'http://a/'"), "the URL must begin with https://");
  EXPECT_EQ(target("http: 'http://a:2/', port: 3"),
            "the URL contradicts the check's address or port");
  EXPECT_EQ(target("http: 'http:///z'"), "the URL has an invalid host or port");
  EXPECT_THAT(target("http: 'http://u:p@a/'"), ::testing::HasSubstr("Authorization header"));
  EXPECT_THAT(target("http: 'ftp://a/'"), ::testing::HasSubstr("or an HTTP URL"));
}

TEST_F(DeclarationTest, SaysWhatElseItLikes) {
  read(R"(services:
  - name: Web.EU
    instance: blue
    address: fd00::1
    port: 80
    priority: 1
    weight: 7
    ttl: 60
    text: "v=1"
    tags: [a, b]
    check: {http: /healthz, interval: 5s, timeout: 250ms, rise: 1, fall: 9}
)");
  EXPECT_THAT(mistakes_, IsEmpty());
  ASSERT_EQ(services_.size(), 1u);
  const Declaration expected{.name = "web.eu",
                             .instance = "blue",
                             .address = "fd00::1",
                             .port = 80,
                             .priority = 1,
                             .weight = 7,
                             .ttl_s = 60,
                             .text = "v=1",
                             .tags = {"a", "b"},
                             .checks = {{Kind::kHttp, "/healthz", 5000, 250, 1, 9}}};
  EXPECT_EQ(services_.front(), expected);
}

TEST_F(DeclarationTest, ChecksInAWord) {
  read(
      "services: [{name: a, port: 1, check: tcp}, {name: b, port: 1, check: HTTP},"
      " {name: c, check: none}, {name: d, port: 1, check: {interval: 1s}}]");
  EXPECT_THAT(mistakes_, IsEmpty());
  ASSERT_EQ(services_.size(), 4u);
  EXPECT_EQ(services_[0].checks[0].kind, Kind::kTcp);
  EXPECT_EQ(services_[1].checks[0].kind, Kind::kHttp);
  EXPECT_EQ(services_[1].checks[0].path, "/");
  EXPECT_EQ(services_[2].checks[0].kind, Kind::kNone);
  EXPECT_EQ(services_[3].checks[0].kind, Kind::kTcp);
  EXPECT_EQ(services_[3].checks[0].interval_ms, 1000u);
}

TEST_F(DeclarationTest, AWordMayHaveAnArgumentAsInTheFlag) {
  const auto checks_of = [this](const std::string& check) {
    read("services: [{name: a, port: 1, check: " + check + "}]");
    return services_.empty() ? std::vector<CheckOptions>() : services_[0].checks;
  };
  for (const auto& [word, mapping] :
       {std::pair("'http:/healthz'", "{http: /healthz}"),
        {"'https://localhost:2/a'", "{http: 'https://localhost:2/a'}"},
        {"'grpc:shop.Cart'", "{grpc: shop.Cart}"},
        {"'ttl:30s'", "{ttl: 30s}"}}) {
    EXPECT_EQ(checks_of(word).size(), 1U) << word;
    EXPECT_EQ(checks_of(word), checks_of(mapping)) << word;
  }
  for (const char* word : {"'http:healthz'", "'ttl:30'", "ttl", "'grpc:9090'", "'tcp:1'", "ping"}) {
    EXPECT_THAT(checks_of(word), IsEmpty()) << word;
  }
}

TEST_F(DeclarationTest, LocalhostMeansThisHost) {
  read(
      "services: [{name: a, port: 1, address: LocalHost}, {name: b, port: 1, address: 127.0.0.1}]");
  EXPECT_EQ(services_.at(0).address, "");
  EXPECT_EQ(services_.at(1).address, "127.0.0.1");
}

TEST_F(DeclarationTest, WrongEntriesLeaveTheOthers) {
  read(R"(services:
  - {name: first, port: 1}
  - {name: "a/b", port: 1}
  - {name: any, port: 1}
  - port: 1
  - name: portless
  - {name: far, port: 70000}
  - {name: misspelt, port: 1, wieght: 5}
  - {name: slow, port: 1, check: {interval: 5}}
  - {name: away, port: 1, address: "a:1"}
  - just text
  - {name: last, port: 1}
)");
  EXPECT_THAT(places_, ElementsAre("F:2", "F:12"));
  const std::string label = "must be of letters, digits, '-' and '_', 63 at most, and not \"any\"";
  EXPECT_THAT(
      mistakes_,
      ElementsAre("F:3: services[1].name: invalid value \"a/b\": " + label,
                  "F:4: services[2].name: invalid value \"any\": " + label,
                  "F:7: services[5].port: invalid value \"70000\": must be from 1 to 65535",
                  "F:8: services[6].wieght: unknown key",
                  "F:9: services[7].check.interval: invalid value \"5\": must be from 100ms "
                  "to 1h, with a unit",
                  "F:10: services[8].address: invalid value \"a:1\": must be an IP address or "
                  "a host name, without a port",
                  "F:11: services: expected a mapping of keys to values for each item",
                  "F:5: services: an entry needs a name",
                  "F:6: services: portless needs a port, or \"check: none\""));
}

TEST_F(DeclarationTest, OtherKeysAreThoseOfTheProxysFile) {
  read("endpoints: a:1\nservices: [{name: a, port: 1}]\n", /*has_options=*/true);
  EXPECT_EQ(services_.size(), 1u);
  EXPECT_THAT(mistakes_, IsEmpty());
  read("service: [{name: a, port: 1}]\n");
  EXPECT_THAT(mistakes_,
              ElementsAre("F:1: service: unknown key; declare services under \"services:\""));
  read("services: [{name: a\n");
  EXPECT_THAT(mistakes_, ElementsAre(::testing::StartsWith("F:2: ")));
}

TEST_F(DeclarationTest, NamesArtifactsOfPastedText) {
  read("```yaml\nservices: []\n```\n");
  EXPECT_THAT(mistakes_, ElementsAre(::testing::HasSubstr("line 1 is a Markdown fence")));
  read("services:\n- name:\u00a0web\n  port: 1\n");
  EXPECT_THAT(mistakes_, ElementsAre(::testing::HasSubstr("line 2 has a no-break space")));
}

TEST(HostLabel, IsOneLabel) {
  EXPECT_EQ(host_label("Web1.example.com"), "web1");
  EXPECT_EQ(host_label("a b"), "a-b");
  EXPECT_EQ(host_label(""), "host");
}

TEST_F(DeclarationTest, TakesADurationAsTtlButNoWildcardAddress) {
  read(
      "services:\n- {name: a, port: 1, ttl: 2m}\n- {name: b, port: 1, address: 0.0.0.0}\n"
      "- {name: c, port: 1, address: '::'}\n- {name: d, port: 1, ttl: 5ms}\n");
  ASSERT_EQ(services_.size(), 1U);
  EXPECT_EQ(services_.front().ttl_s, 120U);
  EXPECT_EQ(mistakes_.size(), 3U);
}

TEST(CheckDeclaration, ErrorsNameTheField) {
  const std::pair<std::string, std::string> cases[] = {
      {"check: {http: /, ca-file: /ca}", "check.ca-file needs https"},
      {"check: {https: /, tls: false}", "check.tls cannot be false"},
      {"check: {status: 200}", "check.status needs http"},
      {"check: {http: /, status: 300-200}", "is not a code"},
      {R"(check: {http: /, headers: {a: "1\r\nb: 2"}})", "the value of a has an invalid"},
      {"check: {http: /, headers: {Content-Length: 1}}", "is set by the proxy"},
      {"check: {ttl: 30}", "with a unit"},
      {"check: {ttl: 30s, fall: 2}", "check.fall does not apply"},
      {"check: {http: /, ttl: 1s}", "list several"},
      {"check: http, checks: [{port: 2}]", "not both"},
      {"checks: [{port: 2}, {htp: /}]", "checks[1].htp: unknown key"},
      {"checks: [{ttl: 1s}, {ttl: 2s}]", "at most one ttl"},
      {"checks: [{port: 2}, {exec: [id]}]", "that root owns"},
      {"check: {https: /, cert-file: /c, key-file: /k}", "that root owns"},
      {"address: 0", "wildcard"},
      {"address: '*'", "wildcard"},
      {"address: '::ffff:0.0.0.0'", "wildcard"},
      {"address: 10.0.0.256", "must be an IP address"},
  };
  for (const auto& [fields, error] : cases) {
    EXPECT_THAT(
        parse_declaration("F", "{name: a, port: 1, " + fields + "}", "h").status().message(),
        ::testing::HasSubstr(error));
  }
}

TEST_F(DeclarationTest, WhatIsRefusedWhenPostedStillLoadsIfItWasSaved) {
  for (const auto& [text, error] : std::vector<std::pair<std::string, std::string>>{
           {R"({"name": "a", "port": 1, "keep_if_lost": "bad"})", "keep-if-lost: invalid value"},
           {"{name: a, port: 1, remove_after: 5}", "remove-after: invalid value"},
           {"{name: !ENV a, port: 1}", "name: YAML tags are not supported"},
           {"{name: a, port: 1}\n---\n{name: b}", "more than one document"},
           {"name: a\nport: 1\ncheck:\n\trise: 2\n", "line 4 is indented with tabs"},
       }) {
    EXPECT_THAT(parse_declaration("F", text, "h").status().message(), ::testing::HasSubstr(error));
    const Result<Declaration> saved = parse_declaration("F", text, "h", /*saved=*/true);
    ASSERT_TRUE(saved.ok()) << saved.status().message();
    EXPECT_EQ(*saved, *parse_declaration("F", "{name: a, port: 1}", "h"));
  }
}

TEST_F(DeclarationTest, ATagWithACommaIsRefusedUnlessItWasSaved) {
  const std::string entry = R"({name: a, port: 1, tags: [x, "eu,metrics"]})";
  const std::string error = R"(tags: "eu,metrics" contains a comma; list each tag separately)";
  EXPECT_EQ(parse_declaration("F", entry, "h").status().message(), error);
  EXPECT_THAT(parse_declaration("F", entry, "h", /*saved=*/true)->tags,
              ElementsAre("x", "eu,metrics"));
  EXPECT_THAT(parse_declaration("F", R"({name: a, port: 1, tags: "eu,metrics"})", "h")->tags,
              ElementsAre("eu", "metrics"));

  const std::string file = "services: [" + entry + R"(]
templates: [{source: /a, destination: /b, services: a, tags: ["eu,metrics"]}])";
  const auto parse = [&](bool saved) {
    return *parse_declarations("F", {file, true}, "h", /*has_options=*/false, /*dry_run=*/true,
                               saved);
  };
  EXPECT_THAT(parse(false).mistakes,
              ElementsAre("F:1: services: " + error, "F:2: templates: " + error));
  EXPECT_THAT(parse(true).mistakes, IsEmpty());
  EXPECT_THAT(parse(true).entries.at(0).service.tags, ElementsAre("x", "eu,metrics"));
}

TEST_F(DeclarationTest, AYamlTagRejectsItsServiceExceptInASavedCopy) {
  const env::WholeFile file{.bytes = "services:\n- {name: !ENV a, port: 1}\n- {name: b, port: 1}"};
  read(file.bytes);
  EXPECT_THAT(mistakes_, ElementsAre(::testing::HasSubstr("services[0].name: YAML tags")));
  EXPECT_THAT(places_, ElementsAre("F:3"));
  const Result<DeclaredFile> saved = parse_declarations("F", file, "h", /*has_options=*/false,
                                                        /*dry_run=*/false, /*saved=*/true);
  ASSERT_TRUE(saved.ok());
  EXPECT_EQ(saved->entries.size(), 2U);
}

TEST_F(DeclarationTest, AnInvalidCheckRejectsOnlyItsService) {
  read("services:\n- {name: a, checks: [{port: 1}, {prot: 2}]}\n- {name: b, checks: [{port: 1}]}");
  EXPECT_THAT(mistakes_, ElementsAre("F:2: services[0].checks[1].prot: unknown key"));
  EXPECT_THAT(places_, ElementsAre("F:3"));
}

}  // namespace
}  // namespace gatehouse::agent
