// Whatever the proxy would ignore is an error that names it, at a start and in --check-config.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <utility>
#include <vector>

#include "tests/proxy/options/options_for_test.h"

namespace gatehouse::proxy {
namespace {

using ::testing::HasSubstr;
using Refusals = std::vector<std::pair<std::string, std::string>>;

void expect_refusal(const testing::Words& words, const testing::Words& environment,
                    const std::string& message) {
  for (testing::Words line : {words, testing::etcd(words)}) {
    EXPECT_THAT(testing::failure(line, environment), HasSubstr(message));
    line.emplace_back("--check-config");
    const config::Exit checked = testing::ending(line, environment);
    EXPECT_EQ(checked.code, 1);
    EXPECT_THAT(checked.text, HasSubstr(message));
  }
}

TEST(IgnoredSettings, InTheFileAreRefused) {
  for (const auto& [text, message] : Refusals{
           {"namespce: /team/", ":1: namespce: unknown key; did you mean namespace?"},
           {"trusted-ca: ca", ":1: trusted-ca: unknown key; did you mean trusted-ca-file?"},
           {"client-transport-security: {cert-file: c}", "client-transport-security: unknown key"},
           {"config-file: other", "available only as a flag"},
           {"threads: 1\n---\nnamespace: /a/",
            ":3: namespace: options are read only from the first"},
           {"threads: 1\n---\nservices: []\n---\nroutes: []", ":5: routes: options are read only"},
           {"threads: 1\n---\nwords", ":3: expected a mapping"},
           {"namespace:", ":1: namespace is empty"},
           {"namespace: ''", ":1: namespace is empty"},
           {"trusted-ca-file:", ":1: trusted-ca-file is empty"},
           {"trusted-ca-file: ''", ":1: trusted-ca-file is empty"},
           {"endpoints:", ":1: endpoints is empty"},
           {"routes:", ":1: routes is empty"},
           {"routes: [{name: a, hosts: a, namespace: ~}]", "routes[0].namespace is empty"},
           {"routes: [{name: a, hosts: a, namespace: ''}]", "routes[0].namespace is empty"},
           {"namespace: ${TEAM}", "variables are not expanded"},
           {"namespace: /team/*", "--namespace takes a prefix, not a pattern"},
           {"max-stale: 60", ":1: max-stale: 60 needs a unit (such as 60s)"},
           {"routes: [{name: a, hosts: a, max-stale: 60}]", "routes[0].max-stale: 60 needs a unit"},
           {"log_level: loud", ":1: log-level: invalid value"},
           {"client-crl-file: l", "--client-crl-file needs --trusted-ca-file"},
           {"endpoints: https://a:1,http://b:1\ncacert: ca", "http://b:1 would be reached without"},
           {"endpoints: http://a:1\ncert: c\nkey: k", "despite --cert; use https://"},
           {"defaults: &d {namespace: /a/}", ":1: defaults: unknown key"},
           {"namespace: /$(TEAM)/", "variables are not expanded"},
           {"namespace: share$/${TEAM}", "variables are not expanded"},
           {"namespace: $TEAM", "variables are not expanded"},
           {"", " is empty; restore its settings"},
           {"# generated\n", " is empty; restore its settings"},
           {"null", " is empty; restore its settings"},
           {"\xef\xbb\xbf \r\n", " is empty; restore its settings"},
       }) {
    SCOPED_TRACE(text);
    const testing::ConfigFile file(text);
    expect_refusal({file.flag()}, {}, message);
  }
}

TEST(IgnoredSettings, InTheEnvironmentAreRefused) {
  for (const auto& [variable, message] : Refusals{
           {"GATEHOUSE_PROXY_NAMESPCE=/a/", "NAMESPCE; did you mean GATEHOUSE_PROXY_NAMESPACE?"},
           {"GATEHOUSE_PROXY_TRUSTED_CA=ca", "did you mean GATEHOUSE_PROXY_TRUSTED_CA_FILE?"},
           {"GATEHOUSE_PROXY_NAMESPACE=", "GATEHOUSE_PROXY_NAMESPACE is empty"},
           {"GATEHOUSE_PROXY_ENDPOINTS=", "GATEHOUSE_PROXY_ENDPOINTS is empty"},
           {"GATEHOUSE_PROXY_CONFIG_FILE=", "GATEHOUSE_PROXY_CONFIG_FILE is empty"},
       }) {
    SCOPED_TRACE(variable);
    expect_refusal({}, {variable}, message);
  }
}

TEST(IgnoredSettings, AnEmptyFlagIsRefused) {
  for (const std::string flag :
       {"--namespace", "--trusted-ca-file", "--config-file", "--cacert", "--discovery-srv"}) {
    expect_refusal({flag + "="}, {}, flag + " is empty");
  }
  const testing::ConfigFile file("namespace: /a/");
  expect_refusal({file.flag(), "--namespace="}, {}, "--namespace is empty");
}

TEST(IgnoredSettings, AreNotThese) {
  for (const char* text :
       {"{}", "d: &d {threads: 1}\n<<: *d", "# none\n---\n{}", "advertise-client-url: ''",
        "connect-timeout: 3000000000", "max-stale: 0",
        "threads: 1\n---\nservices: []\n---\nd: &d {port: 1}\ntemplates: [*d]\n---\n",
        "cacert: ca\nroutes: [{name: a, hosts: a, endpoints: 'http://a:1'}]"}) {
    SCOPED_TRACE(text);
    const testing::ConfigFile file(text);
    testing::options({file.flag()}, {"GATEHOUSE_PROXY_MIRROR=", "GATEHOUSE_PROXY_OWNER=me"});
  }
}

TEST(IgnoredSettings, ARouteMayDoWithoutTheProgramsValue) {
  const testing::ConfigFile file(
      "endpoints: a:1\nnamespace: /a/\nroutes: [{name: a, hosts: a, namespace: ''}]");
  EXPECT_EQ(testing::options({file.flag()}).routes.at(0).key_namespace, "");
}

}  // namespace
}  // namespace gatehouse::proxy
