#include "ctl/doctor/metrics_page.h"

#include <algorithm>
#include <cmath>
#include <cstdlib>

#include "ctl/cli/go_text.h"

namespace gatehouse::ctl {
namespace {

std::optional<double> finite_number(const std::string& text) {
  char* end = nullptr;
  const double number = std::strtod(text.c_str(), &end);
  if (end == text.c_str() || !std::isfinite(number)) return std::nullopt;
  return number;
}

// `rest` follows the metric's name: `{le="0.1"} 7`.
std::optional<MetricsPage::Sample> parse_sample(std::string_view rest) {
  MetricsPage::Sample sample;
  while (rest.starts_with('{') || rest.starts_with(',')) {
    rest.remove_prefix(1);
    const size_t equals = rest.find("=\"");
    if (equals == std::string_view::npos) break;
    size_t end = 0;
    const std::optional<std::string> text = go_unquote(rest.substr(equals + 2), end);
    if (!text) return std::nullopt;
    sample.labels.emplace(rest.substr(0, equals), *text);
    rest.remove_prefix(equals + 2 + end);
  }
  if (rest.starts_with('}')) rest.remove_prefix(1);
  const std::optional<double> value = finite_number(std::string(rest));
  if (!value) return std::nullopt;
  sample.value = *value;
  return sample;
}

}  // namespace

std::string MetricsPage::Sample::label(const std::string& name) const {
  const auto found = labels.find(name);
  return found == labels.end() ? "" : found->second;
}

MetricsPage::MetricsPage(std::string_view text) {
  while (!text.empty()) {
    const std::string_view line = text.substr(0, text.find('\n'));
    text.remove_prefix(std::min(line.size() + 1, text.size()));
    const size_t name_end = line.find_first_of("{ ");
    if (line.starts_with('#') || name_end == std::string_view::npos) continue;
    if (std::optional<Sample> sample = parse_sample(line.substr(name_end))) {
      samples_[std::string(line.substr(0, name_end))].push_back(*std::move(sample));
    }
  }
}

std::span<const MetricsPage::Sample> MetricsPage::samples(const std::string& name) const {
  const auto found = samples_.find(name);
  if (found == samples_.end()) return {};
  return found->second;
}

std::optional<double> MetricsPage::value(const std::string& name) const {
  const std::span<const Sample> found = samples(name);
  if (found.empty()) return std::nullopt;
  return found.front().value;
}

std::optional<double> MetricsPage::quantile(const std::string& histogram, double rank) const {
  const double count = value(histogram + "_count").value_or(0);
  std::optional<double> bound;
  if (count <= 0) return bound;
  double below = 0;
  for (const Sample& bucket : samples(histogram + "_bucket")) {
    const std::optional<double> upper = finite_number(bucket.label("le"));
    if (!upper) break;
    if (bucket.value >= count * rank) {
      return std::lerp(bound.value_or(0), *upper, (count * rank - below) / (bucket.value - below));
    }
    bound = upper;
    below = bucket.value;
  }
  return bound;
}

}  // namespace gatehouse::ctl
