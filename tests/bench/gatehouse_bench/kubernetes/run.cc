#include "tests/bench/gatehouse_bench/kubernetes/run.h"

#include <fmt/core.h>

#include <algorithm>
#include <cstdio>
#include <vector>

#include "tests/bench/gatehouse_bench/json_writer.h"
#include "tests/bench/gatehouse_bench/kubernetes/rate_search.h"
#include "tests/bench/gatehouse_bench/kubernetes/step.h"
#include "tests/bench/gatehouse_bench/statistics.h"

namespace gatehouse::bench::kubernetes {
namespace {

struct Findings {
  std::vector<Step> steps;
  std::vector<double> highest_rates;  // by round
};

double p99_ms(const Histogram& latencies) {
  return static_cast<double>(latencies.percentile(99)) / 1000;
}

double per_write(const Step& step, uint64_t total) {
  return static_cast<double>(total) /
         static_cast<double>(std::max<uint64_t>(step.counts.writes.count(), 1));
}

std::string verdict(const Step& step) {
  if (!step.counts.error.ok()) return step.counts.error.message();
  if (step.overloaded) return "overloaded";
  return step.sustained() ? "sustained" : "too slow";
}

void print_step(const Step& step) {
  const Counts& counts = step.counts;
  fmt::print("{:>10}{:>14.1f}{:>14.1f}{:>13.1f}{:>11}{:>15.1f}{:>12.1f}  {}\n", step.rate,
             p99_ms(counts.writes), p99_ms(counts.events), p99_ms(counts.lists), counts.conflicts,
             per_write(step, step.server_cpu_us), per_write(step, step.own_cpu_us), verdict(step));
  std::fflush(stdout);
}

void write_step(const Step& step, JsonWriter& json) {
  const Counts& counts = step.counts;
  json.begin_object();
  json.name("rate").value(step.rate);
  json.name("result").value(verdict(step));
  json.name("writes").value(counts.writes.count());
  json.name("events").value(counts.events.count());
  json.name("lists").value(counts.lists.count());
  json.name("conflicts").value(counts.conflicts);
  json.name("compactions").value(counts.compactions);
  json.name("write_p99_us").value(counts.writes.percentile(99));
  json.name("event_p99_us").value(counts.events.percentile(99));
  json.name("list_p99_us").value(counts.lists.percentile(99));
  json.name("server_cpu_us_each").value(per_write(step, step.server_cpu_us));
  json.name("own_cpu_us_each").value(per_write(step, step.own_cpu_us));
  json.end_object();
}

Status run_round(const Options& options, const TargetOptions& target, Findings& findings,
                 Progress& progress) {
  fmt::print(
      "{}\n  writes/s  write p99 ms  event p99 ms  list p99 ms  conflicts  server CPU us  own CPU "
      "us\n",
      target.endpoint);
  RateSearch search(options.rate);
  while (const std::optional<uint64_t> rate = search.next()) {
    progress.stage(fmt::format("{} writes/s", *rate));
    const Result<Step> step = run_step(options, target, *rate, progress);
    progress.finish();
    if (!step.ok()) return step.status();
    print_step(*step);
    // An overloaded cluster refuses requests, but no other error says anything about its speed.
    const Status& error = step->counts.error;
    if (!error.ok() && error.message().find("too many requests") == std::string::npos) return error;
    search.record(*rate, step->sustained());
    findings.steps.push_back(*step);
    if (!options.search) break;
  }
  findings.highest_rates.push_back(static_cast<double>(search.highest()));
  return {};
}

}  // namespace

Result<std::string> run(const Options& options, Progress& progress) {
  const size_t targets = options.targets.size();
  std::vector<Findings> findings(targets);
  for (size_t round = 0; round < options.rounds; ++round) {
    for (size_t turn = 0; turn < targets; ++turn) {
      const size_t i = round % 2 == 0 ? turn : targets - 1 - turn;
      const TargetOptions& target = options.targets[i];
      GATEHOUSE_RETURN_IF_ERROR(
          run_round(options, target, findings[i], progress).with_context(target.endpoint));
    }
  }
  JsonWriter json;
  json.begin_object();
  json.name("operation").value("kubernetes");
  json.name("targets").begin_array();
  for (size_t i = 0; i < targets; ++i) {
    const double highest = median(findings[i].highest_rates);
    if (options.search) {
      fmt::print("{}: {:.0f} writes/s with p99 of writes and events under {} ms\n",
                 options.targets[i].endpoint, highest, kP99LimitUs / 1000);
    }
    json.begin_object();
    json.name("endpoint").value(options.targets[i].endpoint);
    json.name("highest_rate").value(highest);
    json.name("steps").begin_array();
    for (const Step& step : findings[i].steps) write_step(step, json);
    json.end_array();
    json.end_object();
  }
  json.end_array();
  json.end_object();
  return json.text() + "\n";
}

}  // namespace gatehouse::bench::kubernetes
