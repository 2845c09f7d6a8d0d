#include "common/metrics/process.h"

#include <prometheus/metric_family.h>
#include <sys/resource.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>
#include <iterator>
#include <optional>
#include <sstream>
#include <string_view>
#include <system_error>

#include "common/base/ascii.h"
#include "common/base/text_list.h"

namespace gatehouse::metrics {

namespace {

using Families = std::vector<prometheus::MetricFamily>;

using Words = std::vector<std::string>;

// Nothing if the file cannot be read.
std::vector<std::string> lines_of(const std::string& path) {
  std::ifstream file(path);
  std::vector<std::string> lines;
  for (std::string line; std::getline(file, line);) lines.push_back(line);
  return lines;
}

Words words(const std::string& line) {
  std::istringstream stream(line);
  return {std::istream_iterator<std::string>(stream), {}};
}

std::optional<double> number(std::string_view word) { return ascii::parse_integer<uint64_t>(word); }

void add(Families& families, const char* name, const char* help, std::optional<double> value) {
  if (!value.has_value()) return;
  const bool counts = std::string_view(name).ends_with("_total");
  families.push_back({name,
                      help,
                      counts ? prometheus::MetricType::Counter : prometheus::MetricType::Gauge,
                      {{.counter = {*value}, .gauge = {*value}}}});
}

// "btime <seconds>" of /proc/stat: when the machine started.
std::optional<double> boot_time(const std::string& proc) {
  for (const std::string& line : lines_of(proc + "/stat")) {
    const auto row = words(line);
    if (row.size() == 2 && row[0] == "btime") return number(row[1]);
  }
  return std::nullopt;
}

// proc(5), /proc/pid/stat. The name in parentheses may hold anything; the fields start after it.
void add_stat(Families& families, const std::string& proc) {
  const std::string text = join_with(lines_of(proc + "/self/stat"), " ");
  const Words fields = words(text.substr(text.rfind(')') + 1));
  // Numbered from 1 in the manual; the first one here is field 3.
  const auto field = [&](size_t position) -> std::optional<double> {
    return position - 3 < fields.size() ? number(fields[position - 3]) : std::nullopt;
  };
  const auto ticks = static_cast<double>(sysconf(_SC_CLK_TCK));
  const std::optional<double> user = field(14), system = field(15), start = field(22);
  if (user.has_value() && system.has_value()) {
    add(families, "process_cpu_seconds_total", "Total user and system CPU time spent in seconds.",
        (*user + *system) / ticks);
  }
  add(families, "process_virtual_memory_bytes", "Virtual memory size in bytes.", field(23));
  if (const std::optional<double> pages = field(24); pages.has_value()) {
    add(families, "process_resident_memory_bytes", "Resident memory size in bytes.",
        *pages * static_cast<double>(sysconf(_SC_PAGESIZE)));
  }
  if (const std::optional<double> boot = boot_time(proc); boot.has_value() && start.has_value()) {
    add(families, "process_start_time_seconds",
        "Start time of the process since unix epoch in seconds.", *boot + *start / ticks);
  }
}

void add_open_files(Families& families, const std::string& proc) {
  std::error_code error;
  size_t count = 0;
  auto entry = std::filesystem::directory_iterator(proc + "/self/fd", error);
  for (; !error && entry != std::filesystem::directory_iterator(); entry.increment(error)) ++count;
  if (!error) {
    add(families, "process_open_fds", "Number of open file descriptors.",
        static_cast<double>(count));
  }
}

// "Unlimited" is the largest number, as in Go.
std::optional<double> soft_limit(int resource) {
  rlimit limit{};
  if (getrlimit(resource, &limit) != 0) return std::nullopt;
  return static_cast<double>(limit.rlim_cur);
}

// /proc/pid/net/netstat: pairs of lines, names and numbers, each starting with the group.
void add_network(Families& families, const std::string& proc) {
  const std::vector<std::string> lines = lines_of(proc + "/self/net/netstat");
  for (size_t line = 0; line + 1 < lines.size(); line += 2) {
    const Words names = words(lines[line]);
    const Words numbers = words(lines[line + 1]);
    if (names.empty() || names[0] != "IpExt:" || names.size() != numbers.size()) continue;
    for (size_t i = 1; i < names.size(); ++i) {
      if (names[i] == "InOctets") {
        add(families, "process_network_receive_bytes_total",
            "Number of bytes received by the process over the network.", number(numbers[i]));
      } else if (names[i] == "OutOctets") {
        add(families, "process_network_transmit_bytes_total",
            "Number of bytes sent by the process over the network.", number(numbers[i]));
      }
    }
  }
}

}  // namespace

Families ProcessMetrics::Collect() const {
  Families families;
  add_stat(families, proc_);
  add_open_files(families, proc_);
  add(families, "process_max_fds", "Maximum number of open file descriptors.",
      soft_limit(RLIMIT_NOFILE));
  add(families, "process_virtual_memory_max_bytes",
      "Maximum amount of virtual memory available in bytes.", soft_limit(RLIMIT_AS));
  add_network(families, proc_);
  return families;
}

}  // namespace gatehouse::metrics
