#include "proxy/host/problems.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace gatehouse::agent {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

TEST(HostProblems, NameThePlaceOfADeclarationButNoValue) {
  HostProblems problems;
  problems.set({R"(/d/a.yaml:3: services[0].check.headers: invalid value "secret")",
                "/d/a.yaml:3: services[0].prot: unknown key",
                R"(/d/b.yaml is empty; to declare nothing, write "services: []")"},
               {});
  EXPECT_THAT(problems.lines(), ElementsAre("declaration rejected: /d/a.yaml:3",
                                            "declaration rejected: /d/b.yaml is empty"));
  problems.set({}, {});
  EXPECT_THAT(problems.lines(), IsEmpty());
}

TEST(HostProblems, HaveOneLineForEachCause) {
  HostProblems problems;
  problems.set({}, {{"a.db", "denied"}, {"a.web", "overwritten"}, {"b.db", "denied"}});
  EXPECT_THAT(problems.lines(), ElementsAre("service not registered: a.db and 1 more: denied",
                                            "service not registered: a.web: overwritten"));
}

}  // namespace
}  // namespace gatehouse::agent
