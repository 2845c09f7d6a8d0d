#include "common/web/browsers.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "tests/common/rpc/fake_stream.h"

namespace gatehouse::web {
namespace {

http::Headers navigation_of(const char* destination) {
  return {{"sec-fetch-site", "cross-site"},
          {"sec-fetch-mode", "navigate"},
          {"sec-fetch-dest", destination}};
}

TEST(BrowserRules, OnlyOwnAndListedOriginsPass) {
  struct Case {
    const char* what;
    bool passes;
    const char* method;
    http::Headers headers;
    std::vector<std::string> cors;
  };
  const char* const other = "http://other.test";
  const char* const json = "application/json";
  const std::vector<Case> cases = {
      {"no page", true, "POST", {}},
      {"the server's page", true, "POST", {{"origin", "http://127.0.0.1:2379"}}},
      {"another port", false, "POST", {{"origin", "http://127.0.0.1:8080"}}},
      {"a read", false, "GET", {{"origin", other}}},
      {"a preflight", false, "OPTIONS", {{"origin", other}}},
      {"a file", false, "POST", {{"origin", "null"}}},
      {"JSON", false, "POST", {{"origin", other}, {"content-type", json}}},
      {"an image", false, "GET", {{"sec-fetch-site", "cross-site"}, {"sec-fetch-mode", "no-cors"}}},
      {"a link", true, "GET", navigation_of("document")},
      {"a form", false, "POST", navigation_of("document")},
      {"an <object>", false, "GET", navigation_of("object")},
      {"an <embed>", false, "GET", navigation_of("embed")},
      {"an <iframe>", false, "GET", navigation_of("iframe")},
      {"behind nginx with TLS",
       true,
       "POST",
       {{"origin", other}, {"sec-fetch-site", "same-origin"}}},
      {"behind nginx without TLS",
       true,
       "POST",
       {{"origin", other}, {"content-type", json}, {"x-forwarded-for", "192.0.2.1"}}},
      {"text through nginx", false, "POST", {{"origin", other}, {"x-forwarded-for", "192.0.2.1"}}},
      {"a WebSocket through nginx",
       false,
       "GET",
       {{"origin", other}, {"x-forwarded-for", "192.0.2.1"}}},
      {"a closing connection", false, "PUT", {{"origin", other}, {"connection", "close"}}},
      {"a preflight through nginx", false, "OPTIONS", {{"origin", other}, {"via", "1.1 nginx"}}},
      {"the page's own WebSocket",
       true,
       "GET",
       {{"origin", other}, {"x-forwarded-host", "other.test"}}},
      {"another page's", false, "GET", {{"origin", other}, {"x-forwarded-host", "own.test"}}},
      {"all", true, "POST", {{"origin", other}}, {"*"}},
      {"listed", true, "OPTIONS", {{"origin", other}}, {other}},
      {"as copied from the address bar", true, "POST", {{"origin", other}}, {"http://Other.test/"}},
      {"the default port", true, "POST", {{"origin", "https://a.test"}}, {"https://a.test:443"}},
      {"another scheme's port", false, "POST", {{"origin", other}}, {"http://other.test:443"}},
      {"a prefix", false, "POST", {{"origin", "http://other.test.example"}}, {other}},
  };
  for (const Case& each : cases) {
    const http::RequestHead head{each.method, "/v3/kv/put", "http", "127.0.0.1:2379", each.headers};
    EXPECT_EQ(!BrowserRules{.origins = each.cors}.refuse_origin(head), each.passes) << each.what;
  }
}

TEST(BrowserRules, LocalBrowsersMustUseAnOwnName) {
  struct Case {
    const char* what;
    bool passes;
    const char* host;
    http::Headers headers;
    std::vector<std::string> whitelist;
    const char* client = "127.0.0.1:5";
  };
  const http::Headers browser = {{"user-agent", "Mozilla/5.0 (X11) AppleWebKit/537.36"}};
  const std::vector<Case> cases = {
      {"curl", true, "other.test", {{"user-agent", "curl/8"}}},
      {"Node.js", true, "other.test", {{"accept-language", "*"}, {"sec-fetch-mode", "cors"}}},
      {"a read", false, "other.test:2379", browser},
      {"Firefox", false, "other.test", {{"user-agent", "Mozilla/5.0 (X11) Gecko/20100101"}}},
      {"a write", false, "other.test", {{"origin", "http://other.test"}, {"accept-language", "*"}}},
      {"websocket-client", true, "other.test", {{"origin", "http://other.test"}}},
      {"a monitor", true, "other.test", {{"user-agent", "Mozilla/5.0 (compatible; monitor/2.0)"}}},
      {"a disguise", false, "other.test", {{"user-agent", "curl/8"}, {"accept-language", ""}}},
      {"a made-up reverse proxy",
       false,
       "other.test",
       {{"accept-language", "en"}, {"x-forwarded-for", "192.0.2.1"}}},
      {"nginx with TLS",
       true,
       "other.test",
       {{"sec-fetch-site", "same-origin"}, {"x-forwarded-for", "192.0.2.1"}}},
      {"a closing connection",
       false,
       "other.test",
       {{"sec-fetch-site", "same-origin"}, {"connection", "close"}}},
      {"a WebSocket through nginx with TLS",
       true,
       "other.test",
       {{"origin", "https://other.test"}, {"accept-language", "en"}}},
      {"PowerShell", true, "other.test", {{"user-agent", "Mozilla/5.0 (Linux) PowerShell/7.4"}}},
      {"a tunnel", true, "localhost:8080", browser},
      {"an address", true, "[::1]:2379", browser},
      {"a similar name", false, "localhost.other.test", browser},
      {"a name that begins with an address", false, "127.0.0.1.other.test", browser},
      {"a configured name", true, "Own.test:2379", browser},
      {"over IPv6", false, "other.test", browser, {}, "[::1]:5"},
      {"from the network", true, "other.test", browser, {}, "192.0.2.1:5"},
      {"all", true, "other.test", browser, {"*"}},
      {"listed", true, "other.test:1", browser, {"other.test"}},
      {"a list applies to every client", false, "localhost", {}, {"other.test"}},
  };
  for (const Case& each : cases) {
    rpc::testing::FakeServerStream stream;
    stream.head = {"GET", "/v3/key", "http", each.host, each.headers};
    stream.from.address = each.client;
    const BrowserRules rules{.hosts = each.whitelist, .own_hosts = {"own.test"}};
    EXPECT_EQ(!rules.refuse_host(stream), each.passes) << each.what;
  }
}

}  // namespace
}  // namespace gatehouse::web
