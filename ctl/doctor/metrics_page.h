// MetricsPage: the samples of a page in the Prometheus text format. Malformed lines are skipped.
#pragma once

#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace gatehouse::ctl {

class MetricsPage {
 public:
  struct Sample {
    std::map<std::string, std::string> labels;
    double value = 0;

    // Empty if there is no such label.
    std::string label(const std::string& name) const;
  };

  MetricsPage() = default;
  explicit MetricsPage(std::string_view text);

  bool empty() const { return samples_.empty(); }
  std::span<const Sample> samples(const std::string& name) const;
  // Of the first sample.
  std::optional<double> value(const std::string& name) const;
  // Interpolated within its bucket, as by Prometheus, or the last finite bound. Nothing for a
  // histogram without observations.
  std::optional<double> quantile(const std::string& histogram, double rank) const;

 private:
  std::map<std::string, std::vector<Sample>> samples_;
};

}  // namespace gatehouse::ctl
