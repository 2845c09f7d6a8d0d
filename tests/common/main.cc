// The main function of the unit tests. One program may hold several suites (cmake/Units.cmake).
// With one or more --source=FILE, it has only the cases that these files define.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace {

void exclude_cases_outside(const std::vector<std::string_view>& sources) {
  std::string filter = GTEST_FLAG_GET(filter);
  if (!filter.contains('-')) filter += '-';
  const testing::UnitTest& all = *testing::UnitTest::GetInstance();
  for (int i = 0; i < all.total_test_suite_count(); ++i) {
    const testing::TestSuite& suite = *all.GetTestSuite(i);
    for (int j = 0; j < suite.total_test_count(); ++j) {
      const testing::TestInfo& test = *suite.GetTestInfo(j);
      const std::string_view file = test.file();
      if (std::ranges::any_of(sources, [&](auto source) { return file.ends_with(source); })) {
        continue;
      }
      filter.append(":").append(suite.name()).append(".").append(test.name());
    }
  }
  GTEST_FLAG_SET(filter, filter);
}

}  // namespace

int main(int argc, char** argv) {
  testing::InitGoogleMock(&argc, argv);
  constexpr std::string_view kFlag = "--source=";
  std::vector<std::string_view> sources;
  for (const std::string_view argument : std::span(argv, static_cast<size_t>(argc))) {
    if (argument.starts_with(kFlag)) sources.push_back(argument.substr(kFlag.size()));
  }
  if (!sources.empty()) exclude_cases_outside(sources);
  return RUN_ALL_TESTS();
}
