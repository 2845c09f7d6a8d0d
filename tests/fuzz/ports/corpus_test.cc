// Sends the seeds and the corpus of the port fuzzers, without mutations.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>
#include <sstream>

#include "etcd/rpcs.h"
#include "tests/fuzz/ports/nodes.h"
#include "tests/fuzz/ports/seeds.h"

namespace gatehouse::port_fuzzing {
namespace {

using ::testing::Contains;
using ::testing::HasSubstr;
using ::testing::Not;
using ::testing::StartsWith;

class PortCorpus : public ::testing::TestWithParam<Program> {
 protected:
  std::vector<std::string> send(const std::string& input) {
    if (!nodes_ || !nodes_->unrestricted()) nodes_.emplace(GetParam());
    return nodes_->send(input);
  }

 private:
  std::optional<Nodes> nodes_;
};

TEST_P(PortCorpus, EveryRpcSeedReachesItsHandler) {
  const std::vector<std::string> seeds = rpc_seeds();
  EXPECT_GT(seeds.size(), 4 * etcd::all_rpcs().size());
  for (const std::string& seed : seeds) {
    EXPECT_THAT(send(seed).front(), Not(HasSubstr("\"Not Found\""))) << seed;
  }
  EXPECT_THAT(send("1GET /v3/key?key=/k").front(), StartsWith("HTTP/1.1 "));
}

TEST_P(PortCorpus, EveryRouteSeedIsAnswered) {
  const std::vector<std::string> seeds = route_seeds(GetParam());
  EXPECT_THAT(seeds, Contains(HasSubstr(GetParam() == Program::kProxy ? "/services" : "/livez")));
  for (const std::string& seed : seeds) EXPECT_NE(send(seed).front(), "") << seed;
}

TEST_P(PortCorpus, NoInputOfTheCorpusEndsTheProgram) {
  size_t exchanges = 0;
  for (const auto& file : std::filesystem::directory_iterator(CORPUS)) {
    std::ostringstream input;
    input << std::ifstream(file.path()).rdbuf();
    exchanges += send(input.str()).size();
  }
  EXPECT_GT(exchanges, 0U);
}

INSTANTIATE_TEST_SUITE_P(, PortCorpus, ::testing::Values(Program::kMember, Program::kProxy),
                         [](const auto& test) {
                           return test.param == Program::kMember ? "Member" : "Proxy";
                         });

}  // namespace
}  // namespace gatehouse::port_fuzzing
