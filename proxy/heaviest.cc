#include "proxy/heaviest.h"

#include <chrono>
#include <list>

#include "common/metrics/metrics.h"

namespace gatehouse::proxy {
namespace {

void add_ranking(metrics::Registry& registry, const usage::History::Ranking& ranking) {
  using gatehousepb::TopRequest;
  using gatehousepb::TrafficRow;
  const auto add = [&](uint64_t (TrafficRow::*value)() const,
                       metrics::Family<metrics::Gauge> family) {
    for (const auto& [by, rows] : {std::pair("client", &ranking.traffic.clients()),
                                   std::pair("prefix", &ranking.traffic.prefixes())}) {
      family.with({by, usage::kOtherRow}).set(0);
      for (const TrafficRow& row : *rows) {
        if ((row.*value)() > 0)
          family.with({by, row.name()}).set(static_cast<double>((row.*value)()));
      }
    }
  };
  if (ranking.order == TopRequest::WRITTEN) {
    add(&TrafficRow::written_bytes,
        registry.gauge_family(
            "gatehouse_proxy_top_written_bytes",
            "Bytes written in the last hour by the ten heaviest clients and prefixes.",
            {"by", "name"}));
  } else if (ranking.order == TopRequest::LEASES) {
    add(&TrafficRow::leases,
        registry.gauge_family("gatehouse_proxy_top_granted_leases",
                              "Leases granted in the last hour to the ten heaviest clients.",
                              {"by", "name"}));
  } else {
    add(&TrafficRow::watches,
        registry.gauge_family("gatehouse_proxy_top_watches",
                              "Open watches of the ten heaviest clients and prefixes.",
                              {"by", "name"}));
  }
}

}  // namespace

HistoryUpdates::HistoryUpdates(env::Executor& executor, const Routes& routes)
    : executor_(executor), routes_(routes) {
  timer_.arm(usage::History::kUpdateMs);
}

void HistoryUpdates::update() {
  const auto work = [&routes = routes_, now_ms = executor_.now_ms()] {
    usage::ProcessSearch search(usage::ProcessSearch::Clock::now() + std::chrono::seconds(2));
    for (const auto& route : routes) {
      const usage::RouteUsage& usage = route->usage;
      usage.history->update(*usage.meter, now_ms, [&](std::string_view connection) {
        return usage.local_clients->find(connection, search);
      });
    }
  };
  background_.run(executor_, work,
                  lifetime_.guard([this] { timer_.arm(usage::History::kUpdateMs); }));
}

std::string heaviest_metrics(const Routes& routes) {
  metrics::Registry all;
  std::list<metrics::Registry> parts;
  for (const auto& route : routes) {
    metrics::Registry& registry =
        route->name.empty() ? all
                            : parts.emplace_back(all, metrics::Labels{{"route", route->name}});
    for (const auto& ranking : route->usage.history->public_rankings())
      add_ranking(registry, ranking);
  }
  return all.serialize();
}

}  // namespace gatehouse::proxy
