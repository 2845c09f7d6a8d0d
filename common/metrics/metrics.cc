#include "common/metrics/metrics.h"

#include <prometheus/check_names.h>
#include <prometheus/collectable.h>
#include <prometheus/text_serializer.h>

#include <algorithm>
#include <iterator>

#include "common/base/check.h"
#include "common/base/version.h"
#include "common/metrics/families.h"
#include "common/metrics/process.h"

namespace gatehouse::metrics {

namespace {

// prometheus::CheckLabelName() has different parameters in different releases.
bool is_label_name(const std::string& name) {
  return prometheus::CheckMetricName(name) && !name.contains(':');
}

prometheus::MetricType type_of(Kind kind) {
  switch (kind) {
    case Kind::kCounter:
      return prometheus::MetricType::Counter;
    case Kind::kHistogram:
      return prometheus::MetricType::Histogram;
    default:
      return prometheus::MetricType::Gauge;
  }
}

// Adds families to those of `whole`, which are sorted by name. Prometheus needs the series of a name
// to be together.
void merge(std::vector<prometheus::MetricFamily> part, const Labels& labels,
           std::vector<prometheus::MetricFamily>& whole) {
  for (prometheus::MetricFamily& family : part) {
    for (prometheus::ClientMetric& metric : family.metric) {
      for (const auto& [name, value] : labels) metric.label.push_back({name, value});
    }
    const auto at = std::lower_bound(
        whole.begin(), whole.end(), family,
        [](const auto& left, const auto& right) { return left.name < right.name; });
    if (at == whole.end() || at->name != family.name) {
      whole.insert(at, std::move(family));
      continue;
    }
    CHECK_MSG(at->type == family.type && at->help == family.help, family.name);
    at->metric.insert(at->metric.end(), std::make_move_iterator(family.metric.begin()),
                      std::make_move_iterator(family.metric.end()));
  }
}

}  // namespace

struct Registry::State : prometheus::Collectable {
  mutable Storage storage;
  std::map<std::string, FamilyState, std::less<>> families;  // nodes stay where they are
  std::unique_ptr<prometheus::Collectable> process;
  std::vector<const State*> parts;
  State* whole = nullptr;  // of which this is a part
  Labels part_labels;      // that tell it from the others there

  FamilyState* family(std::string_view name, std::string_view help, Kind kind,
                      prometheus::MetricType type, LabelNames labels, std::vector<double> bounds) {
    const MutexLock lock(storage.mutex);
    if (const auto found = families.find(name); found != families.end()) {
      const FamilyState& known = found->second;
      CHECK_MSG(known.kind == kind && known.type == type && known.help == help &&
                    known.label_names == labels && known.bounds == bounds,
                name);
      return &found->second;
    }
    CHECK_MSG(prometheus::CheckMetricName(std::string(name)), name);
    CHECK_MSG(help.find_first_of("\\\n") == std::string_view::npos, name);  // it is not escaped
    for (const std::string& label : labels) CHECK_MSG(is_label_name(label), label);
    if (kind == Kind::kHistogram) {
      CHECK_MSG(!bounds.empty() && bounds.size() <= kMaxBuckets, name);
      CHECK_MSG(
          std::adjacent_find(bounds.begin(), bounds.end(), std::greater_equal<>()) == bounds.end(),
          name);
    }
    FamilyState& added = families
                             .try_emplace(std::string(name), storage, name, help, kind, type,
                                          std::move(labels), std::move(bounds))
                             .first->second;
    if (kind == Kind::kGauge) {
      added.gauges =
          &prometheus::BuildGauge().Name(added.name).Help(added.help).Register(storage.gauges);
    }
    return &added;
  }

  FamilyState* family(std::string_view name, std::string_view help, Kind kind, LabelNames labels,
                      std::vector<double> bounds = {}) {
    return family(name, help, kind, type_of(kind), std::move(labels), std::move(bounds));
  }

  void computed(std::string_view name, std::string_view help, prometheus::MetricType type,
                std::function<double()> value, const Labels& labels) {
    LabelNames names;
    std::vector<std::string_view> values;
    for (const auto& [label, label_value] : labels) {
      names.push_back(label);
      values.push_back(label_value);
    }
    FamilyState* state = family(name, help, Kind::kComputed, type, std::move(names), {});
    Series* series = state->find_or_add(values);
    CHECK_MSG(series != nullptr && !series->compute, name);
    const MutexLock lock(storage.mutex);
    series->compute = std::move(value);
  }

  std::vector<prometheus::MetricFamily> Collect() const override {
    std::vector<prometheus::MetricFamily> result;
    std::vector<std::vector<FamilyState::Computed>> computed;
    {
      const MutexLock lock(storage.mutex);
      for (const auto& [name, family] : families) {
        if (family.series.empty() || family.kind == Kind::kGauge) continue;
        result.push_back(family.collect(&computed.emplace_back()));
      }
    }
    // Without the lock: the functions belong to others.
    for (size_t i = 0; i < result.size(); ++i) {
      for (const auto& [metric, function] : computed[i]) {
        const double value = function ? function() : 0;
        result[i].metric[metric].counter.value = value;
        result[i].metric[metric].gauge.value = value;
      }
    }
    merge(storage.gauges.Collect(), {}, result);
    if (process != nullptr) merge(process->Collect(), {}, result);
    for (const State* part : parts) merge(part->Collect(), part->part_labels, result);
    return result;
  }
};

Registry::Registry() : state_(std::make_unique<State>()) {}
Registry::Registry(Registry& whole, Labels labels) : Registry() {
  for (const auto& [name, value] : labels) CHECK_MSG(is_label_name(name), name);
  state_->whole = whole.state_.get();
  state_->part_labels = std::move(labels);
  state_->whole->parts.push_back(state_.get());
}
Registry::~Registry() {
  if (state_->whole != nullptr) std::erase(state_->whole->parts, state_.get());
}

Family<Counter> Registry::counter_family(std::string_view name, std::string_view help,
                                         LabelNames labels) {
  return Family<Counter>(state_->family(name, help, Kind::kCounter, std::move(labels)));
}
Family<UpDownCounter> Registry::up_down_counter_family(std::string_view name, std::string_view help,
                                                       LabelNames labels) {
  return Family<UpDownCounter>(state_->family(name, help, Kind::kUpDownCounter, std::move(labels)));
}
Family<Gauge> Registry::gauge_family(std::string_view name, std::string_view help,
                                     LabelNames labels) {
  return Family<Gauge>(state_->family(name, help, Kind::kGauge, std::move(labels)));
}
Family<Histogram> Registry::histogram_family(std::string_view name, std::string_view help,
                                             LabelNames labels, std::vector<double> bounds) {
  return Family<Histogram>(
      state_->family(name, help, Kind::kHistogram, std::move(labels), std::move(bounds)));
}

Counter Registry::counter(std::string_view name, std::string_view help) {
  return counter_family(name, help, {}).with({});
}
UpDownCounter Registry::up_down_counter(std::string_view name, std::string_view help) {
  return up_down_counter_family(name, help, {}).with({});
}
Gauge Registry::gauge(std::string_view name, std::string_view help) {
  return gauge_family(name, help, {}).with({});
}
Histogram Registry::histogram(std::string_view name, std::string_view help,
                              std::vector<double> bounds) {
  return histogram_family(name, help, {}, std::move(bounds)).with({});
}

void Registry::computed_gauge(std::string_view name, std::string_view help,
                              std::function<double()> value, Labels labels) {
  state_->computed(name, help, prometheus::MetricType::Gauge, std::move(value), labels);
}
void Registry::computed_counter(std::string_view name, std::string_view help,
                                std::function<double()> value, Labels labels) {
  state_->computed(name, help, prometheus::MetricType::Counter, std::move(value), labels);
}

void Registry::add_process_metrics() {
  CHECK(state_->process == nullptr);
  state_->process = std::make_unique<ProcessMetrics>("/proc");
  gauge_family("gatehouse_build_info", "Always 1; the labels identify the running build.",
               {"version", "commit"})
      .with({kVersion, git_commit()})
      .set(1);
}

std::string Registry::serialize() const {
  std::vector<prometheus::MetricFamily> all = state_->Collect();
  for (prometheus::MetricFamily& family : all) {
    for (prometheus::ClientMetric& metric : family.metric)
      std::sort(metric.label.begin(), metric.label.end());
    std::ranges::sort(family.metric,
                      [](const auto& a, const auto& b) { return a.label < b.label; });
  }
  return prometheus::TextSerializer().Serialize(all);
}

}  // namespace gatehouse::metrics
