#include "common/trace/tracer.h"

#include <gtest/gtest.h>

#include <set>
#include <string>
#include <utility>
#include <vector>

#include "tests/common/sim/executor.h"

namespace gatehouse::trace {
namespace {

constexpr char kSampled[] = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01";
constexpr char kNotSampled[] = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-00";

struct Kept final : Sink {
  void on_span(Span span) override { spans.push_back(std::move(span)); }
  std::vector<Span> spans;
};

class TracerTest : public ::testing::Test {
 protected:
  Tracer tracer(uint64_t roots_per_million) {
    return Tracer(executor_, entropy_, roots_per_million, kept_);
  }

  env::SimExecutor executor_;
  env::SeededEntropy entropy_{1};
  Kept kept_;
};

TEST_F(TracerTest, TheCallerDecides) {
  for (const uint64_t rate : {uint64_t{0}, Tracer::kMillion}) {
    Tracer one = tracer(rate);
    const auto span = one.begin("a", kSampled, "vendor=1");
    ASSERT_TRUE(span.has_value());
    EXPECT_EQ(to_traceparent({span->context.trace_id, *span->parent, true}), kSampled);
    EXPECT_NE(span->context.span_id, *span->parent);
    EXPECT_EQ(span->state, "vendor=1");
    EXPECT_FALSE(one.begin("a", kNotSampled, "").has_value());
  }
}

TEST_F(TracerTest, AShareOfTheCallsWithoutATraceBeginsOne) {
  EXPECT_FALSE(tracer(0).begin("a", "", "").has_value());
  Tracer half = tracer(500'000);
  int begun = 0;
  std::set<TraceId> traces;
  for (int i = 0; i < 10'000; ++i) {
    // What is malformed counts as absent, and so does the state beside it.
    const auto span = half.begin("a", i % 2 == 0 ? "" : "00-zz", "vendor=1");
    if (!span) continue;
    ++begun;
    traces.insert(span->context.trace_id);
    EXPECT_FALSE(span->parent.has_value());
    EXPECT_EQ(span->state, "");
  }
  EXPECT_NEAR(begun, 5000, 250);  // five standard deviations
  EXPECT_EQ(traces.size(), static_cast<size_t>(begun));
}

TEST_F(TracerTest, ASpanLastsAsLongAsTheExecutorSays) {
  Tracer one = tracer(0);
  auto span = one.begin("a", kSampled, "");
  executor_.advance(250);
  one.end(*std::move(span));
  ASSERT_EQ(kept_.spans.size(), 1u);
  EXPECT_EQ(kept_.spans[0].end_ns - kept_.spans[0].start_ns, 250'000'000u);
  EXPECT_EQ(kept_.spans[0].name, "a");
}

}  // namespace
}  // namespace gatehouse::trace
