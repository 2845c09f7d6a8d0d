#include "proxy/host/templates/render.h"

#include <gtest/gtest.h>

#include "proxy/host/templates/nested_instances.h"

namespace gatehouse::templates {
namespace {

std::string rendered(const std::string& source, const Input& input = {}) {
  const Result<Rendering> file = render(source, input);
  return file.ok() ? file->text : "error: " + file.status().message();
}

TEST(Render, Services) {
  Input input;
  input.services["web.eu"] = {{"a", R"({"host":"10.0.0.1","port":80,"weight":5,"tags":["x","y"]})"},
                              {"b", R"({"host":"fd00::1","port":81})"}};
  input.services["db"] = {};
  EXPECT_EQ(
      rendered("{{#services.web.eu}}\n"
               "{{instance}} {{address}} {{weight}}{{#tags}} {{.}}{{/tags}}{{^last}},{{/last}}\n"
               "{{/services.web.eu}}\n{{^services.db}}none{{/services.db}}",
               input),
      "a 10.0.0.1:80 5 x y,\nb [fd00::1]:81 100\nnone");
}

TEST(Render, ValuesThatEveryLoadBalancerAccepts) {
  Input input;
  input.services["web"] = {{"a", R"({"host":"10.0.0.1","weight":25600})"},
                           {"b c", R"({"host":"fd00::1","port":80,"weight":1280})"},
                           {"d", R"({"host":"10.0.0.2","weight":1})"},
                           {"e", R"({"host":"nowhere.invalid"})"},
                           {"f", R"({"host":"::1"})"}};
  input.services["odd"] = {
      {"a", R"({"host":"x:y"})"}, {"b", R"({"host":"x:99999"})"}, {"c", R"({"host":"x:80"})"}};
  EXPECT_EQ(rendered("{{#services.odd}}{{address}}{{/services.odd}}", input), "x:80");
  input.services["db"] = {{"a", R"({"host":"10.0.0.1"})"}};
  EXPECT_EQ(rendered("{{#services}}{{#instances}}{{#has-ip}}{{label}}={{weight256}} {{/has-ip}}"
                     "{{/instances}}{{/services}}",
                     input),
            "a=100 a=256 b:37:20c=13 d=1 ");
}

TEST(Render, Metadata) {
  Input input;
  input.services["web"] = {{"a", R"({"host":"h","meta":{"version":"2.1; x"}})"},
                           {"b", R"({"host":"h"})"}};
  EXPECT_EQ(rendered("{{#services.web}}[{{meta.version}}{{^meta.version}}none{{/meta.version}}]"
                     "{{/services.web}}",
                     input),
            "[2.1%3B%20x][none]");
  EXPECT_EQ(rendered("{{meta.version}}", input), "error: {{meta.version}} is unknown");
}

TEST(Render, Keys) {
  const Input input{.keys = {{"db/url.main", "a&b<c>"}, {"motd", "{{keys}}"}}};
  EXPECT_EQ(rendered("{{key.db/url.main}} {{key.port}}{{^key.port}}80{{/key.port}}", input),
            "a&b<c> 80");
  EXPECT_EQ(rendered("{{#keys}}{{name}}={{value}};{{/keys}}", input),
            "db/url.main=a&b<c>;motd={{keys}};");
}

TEST(Render, WhatAServiceSaysStaysOneWord) {
  Input input;
  input.services["web"] = {{"a; }", R"({"host":"h","text":"\"\n$x","tags":["<b>"]})"},
                           {"b", R"({"host":"h; include x"})"},
                           {"c", "no JSON"}};
  EXPECT_EQ(rendered("{{#services.web}}{{{instance}}} {{address}} {{{text}}} "
                     "{{#tags}}{{.}}{{/tags}}{{/services.web}}",
                     input),
            "a%3B%20%7D h %22%0A%24x %3Cb%3E");
}

TEST(Render, LinesOfAValueOnlyWhereTheyAreExpected) {
  const Input input{.keys = {{"pem", "a\nb"}}};
  EXPECT_EQ(rendered("{{{key.pem}}}", input), "a\nb");
  EXPECT_EQ(
      rendered("{{key.pem}}", input),
      "error: {{key.pem}} has a line break or a control character, which requires triple braces");
}

TEST(Render, MistakesAreNamed) {
  EXPECT_EQ(rendered("a\n{{#keys}}"), "error: line 2: Unclosed section \"keys\"");
  EXPECT_EQ(rendered("{{"), "error: line 1: Unclosed tag");
  EXPECT_EQ(rendered("{{adress}}"), "error: {{adress}} is unknown");
  EXPECT_EQ(rendered("{{#services.db}}{{/services.db}}"),
            "error: {{services.db}} is not among the template's services");
  EXPECT_EQ(rendered("{{>key.a}}"), "error: {{>key.a}} is a partial; partials are not supported");
}

TEST(Render, NeedsEveryKeyThatItDoesNotTestFor) {
  const Input some{.keys = {{"/pw", "x"}, {"/e", ""}, {"/d/k", "v"}}};
  const Input none;
  struct Case {
    const char* source;
    const Input& input;
    const char* expected;
  };
  for (const Case& c : {
           Case{"{{key.pw}}{{key.n}}{{^key.n}}1{{/key.n}}", some, "x1"},
           Case{"{{key.wp}}", some, "{{key.wp}} names no key below /c;"},
           Case{"a{{#key.n}}{{key.m}}{{/key.n}}", none, "a"},
           Case{"{{#keys}}{{name}}{{/keys}}", none, "there is no key below /c;"},
           Case{"{{#dirs}}{{name}}{{/dirs}}", none, "there is no key below /c;"},
           Case{"a{{#keys}}{{name}}{{/keys}}{{^keys}}{{/keys}}", none, "a"},
           Case{"a", none, "a"},
           Case{"{{key.e}}{{^key.e}}auto{{/key.e}}{{#key.e}}set{{/key.e}}", some, "auto"},
           Case{"[{{key.e}}]", some, "[]"},
           Case{"{{#key.n}}{{/key.n}}{{key.n}}", some, "{{key.n}} names no key below /c;"},
           Case{"{{^key.n}}{{/key.n}}{{#dirs}}{{key.n}}{{/dirs}}", some,
                "{{key.n}} names no key in /d/ below /c;"},
           Case{"{{#dirs.typo}}{{/dirs.typo}}", some, "{{#dirs.typo}} finds nothing below /c;"},
           Case{"{{#dirs}}{{name}}{{# dirs }}x{{/ dirs }}{{/dirs}}", some, "d"},
           Case{"{{=< >=}}<^key.n><#key.pw><.></key.pw></key.n>", some, "x"},
       }) {
    const Result<Rendering> file = render(c.source, c.input, {.keys = {"/c"}});
    const std::string message = file.status().message();
    EXPECT_EQ(file.ok() ? file->text : message.substr(0, message.find(';') + 1), c.expected);
  }
}

TEST(Render, Directories) {
  for (const std::string slash : {"", "/"}) {
    Input input;
    for (const char* name : {"a/port", "a/x/k", "a/y/k", "a-b/port", "b.c/port", "leaf"}) {
      input.keys[slash + name] = name;
    }
    EXPECT_EQ(rendered("{{#dirs}}{{name}}={{key.port}}{{^last}},{{/last}}{{/dirs}}", input),
              "a-b=a-b/port,a=a/port,b.c=b.c/port");
    EXPECT_EQ(rendered("{{#dirs}}{{#dirs}}{{name}}={{key.k}} {{/dirs}}{{/dirs}}", input),
              "x=a/x/k y=a/y/k ");
    EXPECT_EQ(rendered("{{#dirs.a}}{{#keys}}{{dir}}:{{name}} {{/keys}}{{/dirs.a}}", input),
              "x:k y:k ");
    EXPECT_TRUE(rendered("{{#dirs}}{{key.leaf}}{{/dirs}}", input)
                    .starts_with("error: {{key.leaf}} names no key in " + slash + "a-b/"));
  }
}

TEST(Render, NamesGosSyntax) {
  for (const char* source : {"{{getv \"/a\"}}", "{{ .Key }}", "{{range gets}}{{end}}"}) {
    EXPECT_TRUE(rendered(source).ends_with("not in Go's syntax")) << rendered(source);
  }
}

TEST(Render, ASkippedSectionLeavesNoLine) {
  EXPECT_EQ(rendered("a\n  {{#keys}}\nx\n  {{/keys}}\r\n\nb\n {{#keys}}\n {{/keys}}"), "a\n\nb\n");
}

TEST(Render, AServiceExcludesLongerNames) {
  Input input;
  input.services["db"] = {{"a", R"({"host":"a"})"}, {"admin/b", R"({"host":"b"})"}};
  EXPECT_EQ(rendered("{{#services.db}}{{host}}{{/services.db}}", input), "a");
}

TEST(Render, NestedInstancesAreRenderedOrReported) {
  const std::string record = R"({"host":"h"})";
  Input named;
  named.services["db"] = {{"a", record}, {"eu/rack/b", record}};
  Input all;
  all.add_all_services({{"db/a", record}, {"db/eu/rack/b", record}, {"mongodb/c", record}});
  const auto omits = [](const std::string& source, const Input& input) {
    return render(source, input)->warnings.contains(describe_omission("db"));
  };
  const std::string direct = "{{#services.db}}{{/services.db}}";
  const std::string nested = "{{#services.db/*}}{{instance}} {{/services.db/*}}";
  for (const Input& input : {named, all}) {
    EXPECT_EQ(rendered(nested, input), "a eu/rack/b ");
    EXPECT_EQ(rendered("{{#services.db/*@tag}}x{{/services.db/*@tag}}", input), "");
    EXPECT_TRUE(omits(direct, input));
    EXPECT_FALSE(omits(direct + nested, input));
    EXPECT_EQ(omits("{{#services}}{{/services}}", input), !input.all_services);
  }
  EXPECT_FALSE(omits(direct + "{{#services.rack.eu.db}}{{/services.rack.eu.db}}", all));
}

TEST(Render, StandaloneCommentsAndDelimitersLeaveNoLine) {
  EXPECT_EQ(rendered("{{! one }}\na\n  {{! two\nlines }} \r\n\nb {{! inline }}\n {{! last }}"),
            "a\n\nb \n");
  EXPECT_EQ(rendered("a\n {{=< >=}}\n<! gone >\n{{! text }}\n"), "a\n{{! text }}\n");
}

TEST(Render, SelectsByTag) {
  Input input;
  input.add_all_services({{"web/a", R"({"host":"a","tags":["v1.2","eu"]})"},
                          {"web/b", R"({"host":"b","tags":["eu"]})"},
                          {"d;b/c", R"({"host":"c"})"}});
  EXPECT_EQ(rendered("{{#services}}{{name}}{{^last}},{{/last}}{{/services}}", input), "d%3Bb,web");
  EXPECT_EQ(rendered("{{#services@eu}}{{name}}{{/services@eu}}", input), "web");
  EXPECT_EQ(rendered("{{#services.web@eu@v1.2}}{{host}}{{/services.web@eu@v1.2}}", input), "a");
  EXPECT_EQ(rendered("{{^services.absent}}none{{/services.absent}}", input), "none");
}

TEST(Render, APrefixWithoutItsSlashSelectsOnlyThatDirectory) {
  for (const bool layered : {false, true}) {
    Input input;
    input.add_keys("/app/db", {{"/name", "1"}, {"2/name", "2"}, {"name", "3"}}, layered);
    EXPECT_EQ(rendered("{{#keys}}{{value}}{{/keys}} {{key.name}}", input), "1 1");
    EXPECT_EQ(rendered("{{#keys./app/db}}{{value}}{{/keys./app/db}}", input), "1");
  }
}

TEST(Render, APrefixMayEndInAnotherSeparatorOrNameOneKey) {
  Input input;
  input.add_keys("app.", {{"name", "1"}}, /*layered=*/true);
  input.add_keys("/motd", {{"", "2"}}, /*layered=*/true);
  EXPECT_EQ(rendered("{{key.name}} {{key./motd}}", input), "1 2");
}

TEST(Render, LaterPrefixesOverride) {
  Input input;
  input.add_keys("/a/", {{"x", "1"}, {"y", "2"}}, /*layered=*/true);
  input.add_keys("/b", {{"/y", "3"}}, /*layered=*/true);
  EXPECT_EQ(rendered("{{#keys}}{{name}}={{value}} {{/keys}}{{key./a/y}}", input), "x=1 y=3 2");
  EXPECT_EQ(rendered("{{#keys./a/}}{{value}}{{/keys./a/}}", input), "12");
}

}  // namespace
}  // namespace gatehouse::templates
